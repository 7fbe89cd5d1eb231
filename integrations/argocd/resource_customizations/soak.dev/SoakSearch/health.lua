-- A search is healthy after it has answered its question, unless the answer is that the candidate is slower.
local status = obj.status or {}

if status.observedGeneration ~= obj.metadata.generation then
  return { status = "Progressing", message = "Waiting for the operator" }
end

if status.phase == "Succeeded" and not (status.answer or {}).slower then
  return { status = "Healthy", message = status.message }
elseif status.finishedAt ~= nil then
  return { status = "Degraded", message = status.message }
elseif status.reason == "Suspended" then
  return { status = "Suspended", message = status.message }
end
return { status = "Progressing", message = status.message }

-- A run is healthy only after it has succeeded, so later sync waves wait for its verdict.
local status = obj.status or {}

-- The operator doesn't update observedGeneration of a finished run. The token shows whether the status is outdated.
if (status.attempt or 0) == 0 or status.rerunToken ~= obj.spec.rerunToken then
  return { status = "Progressing", message = "Waiting for the operator" }
end

local message = status.reason
if (status.message or "") ~= "" then
  message = message .. ": " .. status.message
end

if status.phase == "Succeeded" then
  return { status = "Healthy", message = message }
elseif status.finishedAt ~= nil then
  return { status = "Degraded", message = message }
elseif status.reason == "Suspended" or status.reason == "HeldOnFailure" then
  return { status = "Suspended", message = message }
end
-- A stalled run can still succeed, for example after Argo CD has applied its Role. Degraded would fail the sync.
return { status = "Progressing", message = message .. " (" .. status.progress .. " cycles)" }

local status = obj.status or {}
if (status.observedGeneration or -1) < 0 then
  return { status = "Progressing", message = "Waiting for the operator" }
end

-- An injection is stalled if its fault can't be reverted.
for _, condition in ipairs(status.conditions or {}) do
  if condition.type == "Stalled" and condition.status == "True" then
    return { status = "Degraded", message = condition.message }
  end
end

local health = { Recovered = "Healthy", Skipped = "Healthy", Failed = "Degraded" }
return { status = health[status.phase] or "Progressing", message = status.message }

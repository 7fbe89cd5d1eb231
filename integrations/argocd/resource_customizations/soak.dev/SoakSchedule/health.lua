-- Verdicts don't count, because a failed nightly run must not block the sync of its fix.
-- A suspended schedule is healthy, because a sync with waves would otherwise never end.
local status = obj.status or {}
for _, condition in ipairs(status.conditions or {}) do
  if condition.type == "Ready" and status.observedGeneration == obj.metadata.generation then
    local health = { True = "Healthy", False = "Degraded" }
    return { status = health[condition.status] or "Progressing", message = condition.message }
  end
end
return { status = "Progressing", message = "Waiting for the operator" }

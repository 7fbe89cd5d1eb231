local status = obj.status or {}
local ended = status.finishedAt ~= nil or obj.spec.abort == true
local suspended = obj.spec.suspend == true or status.reason == "HeldOnFailure"
return {
  suspend = { disabled = ended or suspended },
  resume = { disabled = ended or not suspended },
  abort = { disabled = ended },
  rerun = { disabled = status.finishedAt == nil },
}

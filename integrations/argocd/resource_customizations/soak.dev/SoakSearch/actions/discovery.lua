local ended = (obj.status or {}).finishedAt ~= nil or obj.spec.abort == true
local suspended = obj.spec.suspend == true
return {
  suspend = { disabled = ended or suspended },
  resume = { disabled = ended or not suspended },
  abort = { disabled = ended },
}

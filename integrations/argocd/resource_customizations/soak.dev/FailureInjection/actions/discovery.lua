local status = obj.status or {}
return { abort = { disabled = status.finishedAt ~= nil or obj.spec.abort == true } }

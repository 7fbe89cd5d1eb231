obj.spec.abort = false
obj.spec.suspend = false
obj.spec.rerunToken = "argocd-" .. obj.metadata.generation
return obj

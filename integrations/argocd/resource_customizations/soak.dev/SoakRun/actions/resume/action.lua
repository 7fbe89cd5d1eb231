obj.spec.suspend = false
-- A new token also resumes a run that holdOnFailure has suspended.
obj.spec.resumeToken = "argocd-" .. obj.metadata.generation
return obj

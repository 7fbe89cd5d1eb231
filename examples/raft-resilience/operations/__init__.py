"""Programs for the steps that operate etcd."""

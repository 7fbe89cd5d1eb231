"""Programs that the steps of the templates run, each as `python3 -m operations.NAME`."""

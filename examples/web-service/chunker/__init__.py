"""Service that splits documents into chunks. It is the system under test of this example."""

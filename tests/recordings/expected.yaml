# IDs of the right findings of each recording, the most important one first. A run without any must succeed.

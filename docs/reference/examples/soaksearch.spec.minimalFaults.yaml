injections: [kill-leader, slow-disk, partition]

#!/bin/sh
# First process of the virtual machine. The kernel passes `scenario=NAME` of its command line as a variable.
export PATH=/usr/bin:/bin
/bin/busybox --install -s /bin
mkdir -p /proc /sys /run /sbin /tmp /etc /var
ln -s /run /var/run
# The kernel loads the modules that the helper needs through this program, as on a node.
ln -s /bin/busybox /sbin/modprobe
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t cgroup2 -o nsdelegate cgroup2 /sys/fs/cgroup
mount -t devtmpfs devtmpfs /dev
mkdir /dev/shm
/soak-kernel-tests "${scenario:-}"
poweroff -f

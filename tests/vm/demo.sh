#!/bin/sh
# Prepares the virtual machine in which scripts/demo runs if it may not create containers.
set -eu
mke2fs -b 4096 -i 65536 /dev/vda >/dev/null
mount -t ext4 /dev/vda /var/lib
mkdir -p /var/log
tar -xOf /python.tar layer.tar | tar -x -C /
cd /shoal
NO_COLOR=1 SHOAL_BIN=/bin/shoal SHOAL_DEMO_GUEST=yes exec bash scripts/lib/demo_tour.sh /python.tar "$@"

# shellcheck shell=sh
# Boots systemd in the root directory $1. It can write only there, and to its own cgroup.
set -eu
[ $$ = 1 ] || { echo "This script must be process 1 of new namespaces." >&2 && exit 1; }

mount -n -t tmpfs tmpfs /run
mount --bind "$1" "$1"
cd "$1"
mount -t proc proc proc
mount --bind proc/sys proc/sys
# Without `bind`, a remount could reach the host.
mount -o remount,bind,ro proc/sys
mount -t sysfs -o ro sysfs sys
mount -t cgroup2 cgroup2 sys/fs/cgroup
mount -t tmpfs -o mode=755 tmpfs run
mount -t tmpfs -o mode=755 tmpfs dev
cp -a /dev/null /dev/zero /dev/full /dev/random /dev/urandom /dev/tty dev
ln -s pts/ptmx dev/ptmx
if [ -w proc/sys/vm/swappiness ]; then
    echo "The host's settings are still writable, so systemd was not started." >&2
    exit 1
fi

mkdir host
pivot_root . host
umount --lazy /host
mount --make-rshared /
exec env -i container=other setpriv \
    --bounding-set=-sys_time,-sys_module,-sys_rawio,-syslog,-audit_control,-audit_read,-audit_write,-sys_boot \
    /lib/systemd/systemd

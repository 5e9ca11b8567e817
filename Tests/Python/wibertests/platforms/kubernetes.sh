# shellcheck shell=sh
# Hides or protects everything on the host that Kubernetes would change, and then runs the arguments.
set -eu
[ $$ = 1 ] || { echo "This script must be process 1 of new namespaces." >&2 && exit 1; }

hostname machine
mount -n -t tmpfs tmpfs /run
mkdir lib log /run/cgroup
mount --bind lib /var/lib
mount --bind log /var/log
mount --bind /dev/null /dev/kmsg

# Each remount needs `bind`. Without it, the file system would become read-only for the host too.
mount -t cgroup2 cgroup2 /run/cgroup
mount -o remount,bind,ro /run/cgroup
mount -t sysfs -o ro sysfs /sys
mount --move /run/cgroup /sys/fs/cgroup
mount --bind /proc/sys/net /proc/sys/net
mount --rbind /proc/sys /proc/sys
mount -o remount,bind,ro /proc/sys

# The kubelet insists on these values, so it reads them from plain files.
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
    kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
    file=$(mktemp -p /run)
    echo "${setting#*=}" >"$file"
    mount --bind "$file" "/proc/sys/${setting%=*}"
done
if [ -w /proc/sys/vm/swappiness ] || [ -w /sys/fs/cgroup/cgroup.procs ]; then
    echo "The host's settings are still writable, so Kubernetes was not started." >&2
    exit 1
fi

# This shell stays process 1, to reap the orphans of the container runtime.
"$@" &
wait $!

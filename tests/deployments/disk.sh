#!/bin/sh
# Installs the guest: Debian 12 with systemd, Docker, Redis and Kubernetes. It must run as root.
#
#     disk.sh FOLDER PROGRAM...     writes kernel, initrd and disk, and adds these programs
set -eu

folder=$1
shift
root=$folder/root

PACKAGES='linux-image-cloud-amd64 tiny-initramfs kmod systemd-sysv dbus iproute2 iptables procps
    socat openssl curl redis-server libhiredis0.14 docker.io docker-compose
    containernetworking-plugins'

install_debian() {
    mmdebstrap --variant=apt --include="$(echo "$PACKAGES" | xargs)" \
        --dpkgopt=force-unsafe-io --dpkgopt='path-exclude=/usr/share/doc/*' bookworm "$root"
}

configure() {
    echo guest >"$root/etc/hostname"
    echo '127.0.0.1 localhost guest' >"$root/etc/hosts"
    echo '/dev/vda / ext4 defaults 0 0' >"$root/etc/fstab"
    : >"$root/etc/resolv.conf"

    # Each part starts what it needs. The timers would run whenever a check sets the clock.
    chroot "$root" systemctl disable docker.service docker.socket containerd redis-server
    chroot "$root" systemctl mask apt-daily.timer apt-daily-upgrade.timer dpkg-db-backup.timer \
        e2scrub_all.timer fstrim.timer e2scrub_reap getty-static getty@ serial-getty@ ldconfig
}

# run.sh passes the checks as an archive on the second disk, so they can change without a new guest.
start_checks_at_boot() {
    cat >"$root/etc/systemd/system/checks.service" <<'END'
[Unit]
# A reboot must not stop this unit, because that would turn the guest off.
DefaultDependencies=no
After=basic.target
SuccessAction=poweroff-force
FailureAction=poweroff-force

[Service]
WorkingDirectory=/opt
PassEnvironment=PART CHECK
ExecStartPre=tar -xf /dev/vdb
ExecStart=bash tests/deployments/guest/main.sh
StandardOutput=file:/dev/ttyS1
IgnoreSIGPIPE=no

[Install]
WantedBy=multi-user.target
END
    chroot "$root" systemctl enable checks
}

pack() {
    chroot "$root" mktirfs -o /initrd -m no -M no --include-modules=virtio_pci,virtio_blk \
        "$(ls "$root/lib/modules")"
    install -m 644 "$root/initrd" "$folder/initrd"
    install -m 644 "$root/vmlinuz" "$folder/kernel"
    mke2fs -q -t ext4 -d "$root" "$folder/disk.new" 4G
    chmod 644 "$folder/disk.new"
    mv "$folder/disk.new" "$folder/disk"
}

# The user could not remove root's folders with `make clean`.
remove_leftovers() { rm -rf --one-file-system "$root" "$folder/disk.new"; }
trap remove_leftovers EXIT
trap 'exit 130' INT
trap 'exit 143' TERM HUP

remove_leftovers
install_debian
install "$@" "$root/usr/local/bin/"
configure
start_checks_at_boot
pack

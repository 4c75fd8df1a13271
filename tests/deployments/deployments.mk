# `make test-deployments`: the samples for systemd, Docker and Kubernetes, in a guest under QEMU.

build/deployments/disk: tests/deployments/install.sh tests/deployments/disk.sh | deps
	@$(EXEC_AS_GROUP) sh tests/deployments/install.sh $(@D)

$(call TARGET,test-deployments,build/deployments/disk build/release/dlock \
    qemu-system-x86_64=qemu-system-x86 mmdebstrap=mmdebstrap /sbin/mke2fs=e2fsprogs)
test-deployments:  ## run the samples on real systemd, Docker and Kubernetes (PARTS)
	@exec sh tests/deployments/run.sh $(PARTS)

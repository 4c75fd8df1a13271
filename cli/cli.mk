# The command. tests/tests.mk runs its suites, and tools/make/install.mk installs it.

$(call PROGRAM,dlock,$(call C_IN,cli cli/*),openssl)

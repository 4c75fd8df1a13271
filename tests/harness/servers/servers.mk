# Real servers for tests, stress programs and benchmarks.

$(call PART,relay,tests/harness/proxy/relay.c)
$(call PART,sentinel-servers,tests/harness/servers/fleet.c tests/harness/servers/members.c)
$(call PART,node-servers,tests/harness/servers/nodes.c tests/harness/servers/members.c)
$(call PROGRAM,sentinels,tests/harness/servers/programs/sentinels.c,sentinel-servers $(NEEDS_redis))
$(call PROGRAM,nodes,tests/harness/servers/programs/nodes.c,node-servers $(NEEDS_redis))

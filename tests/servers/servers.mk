# Real servers for tests, stress programs and benchmarks.

$(call PART,relay,tests/servers/relay.c)
$(call PART,sentinel-servers,tests/servers/fleet.c tests/servers/members.c)
$(call PART,node-servers,tests/servers/nodes.c tests/servers/members.c)
$(call PROGRAM,sentinels,tests/servers/programs/sentinels.c,sentinel-servers $(NEEDS_redis))
$(call PROGRAM,nodes,tests/servers/programs/nodes.c,node-servers $(NEEDS_redis))

# Each file is a program. One that needs more than hiredis gets a line here.

EXAMPLE_SOURCES := $(wildcard examples/*.c examples/*.cc)
EXAMPLES := $(call NAME,$(EXAMPLE_SOURCES))
$(foreach file,$(EXAMPLE_SOURCES),$(call PROGRAM,$(call NAME,$(file)),$(file)))

$(call PROGRAM,dinner,examples/dinner.c,$(NEEDS_redis))

$(call LIBRARY,libuv,uv.h=libuv1-dev,$$(call PKG_CONFIG_OR,--cflags libuv), \
    $$(call PKG_CONFIG_OR,--libs libuv,-luv))
$(call PROGRAM,loop_libuv,examples/loop_libuv.c,libuv)

$(call LIBRARY,libevent,event2/event.h=libevent-dev,$$(call PKG_CONFIG_OR,--cflags libevent), \
    $$(call PKG_CONFIG_OR,--libs libevent,-levent))
$(call PROGRAM,loop_libevent,examples/loop_libevent.c,libevent)

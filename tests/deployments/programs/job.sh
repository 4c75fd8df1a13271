#!/bin/bash
# A job of 15 s, which is installed as `backup`, `migrate` and `server`.

say() { printf '%(%T)T %s %s %s\n' -1 "$HOSTNAME" "${0##*/}" "$1" >/dev/udp/10.8.0.1/9000; }

say started
sleep 15 && say finished

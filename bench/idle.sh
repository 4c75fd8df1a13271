#!/bin/sh
# How many commands do a holder and a waiter send in a day, if the lock never changes hands?
# It counts for two minutes with MONITOR, so the machine need not be idle.
#
#     sh bench/idle.sh build/debug/dlock

dlock=$(realpath "${1:?usage: sh bench/idle.sh PROGRAM}")
cd "$(dirname "$0")/.." || exit 1
. tests/harness/command/command.sh >/dev/null
key=idle
seconds=120

# In database 1 a holder is alone. Database 0 has the same with a waiter.
client alone -u "$DLOCK_URL?db=1"
client holder
holds alone && holds holder || exit 1
client waiter
sleep 14 # leaves out the start, and the first renewal, which loads its script

timeout $seconds redis-cli -s "$socket" monitor | awk -v scale=$((86400 / seconds)) '
    { count[substr($2, 2), $3 == "lua]" ? "inner" : "sent"] += scale }
    END {
        row = "%s: %d commands a day, and %d inside scripts\n"
        printf row, "holder", count[1, "sent"], count[1, "inner"]
        printf row, "waiter", count[0, "sent"] - count[1, "sent"],
            count[0, "inner"] - count[1, "inner"]
    }'

leaves alone && leaves holder && leaves waiter

#!/bin/sh
# The worker for flock(1), which has no server and no lease.
echo "ready flock 1"
while read -r verb key lease_ms; do
    case $verb in
    acquire)
        exec 9>"$LOCK_DIR/$key"
        if flock 9; then echo acquired; else echo "error flock failed"; fi ;;
    release) exec 9>&-; echo released ;;
    held) echo unknown ;;
    esac
done

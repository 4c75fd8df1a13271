#!/bin/bash
# What the two parts for Kubernetes share.

. tests/deployments/guest/cluster.sh

# manifest KIND: that sample, with our image's name.
manifest() { sample "^kind: $1" | sed "s#image: your-image#image: $IMAGE#"; }

# For the controls: the same manifest, but its command is only the program.
without_dlock() { sed -E 's/command: \[dlock, .*, ([a-z]+)\]/command: [\1]/'; }

# apply NAMESPACE [URL]: applies the manifest in its input, and the secret that the samples need.
apply() {
    {
        cat <<END
apiVersion: v1
kind: Secret
metadata: { name: dlock }
stringData: { DLOCK_URL: "${2:-$DLOCK_URL}" }
---
END
        cat
    } | kubectl apply --namespace "$1" --filename -
}

# evict POD: as `kubectl drain` does it.
evict() {
    record "$1 is evicted"
    kubectl create --raw "/api/v1/namespaces/default/pods/$1/eviction" --filename - <<END
{ "apiVersion": "policy/v1", "kind": "Eviction", "metadata": { "name": "$1" } }
END
}

# Each pod has one shim.
has_pods() { (($(pgrep --count containerd-shim) == $1)); }

reset() {
    kubectl delete deployments,replicasets,cronjobs,jobs,pods --all --all-namespaces \
        --grace-period 1 --wait=false
    within 120 'the end of the pods of the last check' has_pods 0
    empty_redis
}

show_state() {
    if kubectl get jobs,pods --all-namespaces --request-timeout 20s; then
        tail -q -n 2 /var/log/pods/*/*/*.log
    else
        journalctl --lines 20 --output cat --unit 'kube*' --unit etcd --unit containerd
    fi
}

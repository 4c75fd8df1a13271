#!/bin/bash
# A Kubernetes cluster of one node. Pods have their own addresses, but there are no services or DNS.

IMAGE=localhost/image:1
API=https://$ADDRESS:6443
CLUSTER=/etc/kubernetes
export KUBECONFIG=$CLUSTER/config

daemon() { systemd-run --quiet --unit "$1" --setenv GOGC=400 "$@"; }

# The samples name their commands, so the image's own command can keep each pod's sandbox open.
import_image() {
    local folder
    folder=$(mktemp -d)
    base_image >"$folder/layer.tar"
    cat >"$folder/config.json" <<END
{ "architecture": "amd64", "os": "linux",
  "config": { "Env": ["PATH=/usr/local/bin:/bin"], "Cmd": ["sleep", "infinity"] },
  "rootfs": { "type": "layers",
              "diff_ids": ["sha256:$(sha256sum <"$folder/layer.tar" | cut -d ' ' -f 1)"] } }
END
    cat >"$folder/manifest.json" <<END
[{ "Config": "config.json", "RepoTags": ["$IMAGE"], "Layers": ["layer.tar"] }]
END
    tar -c -C "$folder" manifest.json config.json layer.tar | ctr --namespace k8s.io image import -
}

start_containerd() {
    cat >/etc/containerd/config.toml <<END
version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "$IMAGE"
disable_apparmor = true
cni.bin_dir = "/usr/lib/cni"
END
    install -D /dev/stdin /etc/cni/net.d/pods.conflist <<END
{ "cniVersion": "0.4.0", "name": "pods", "plugins": [{ "type": "bridge", "bridge": "guest",
  "ipam": { "type": "host-local", "subnet": "${ADDRESS%.*}.0/24" } }] }
END
    systemctl start containerd
}

# All components share one certificate and one token.
write_access() {
    mkdir -p $CLUSTER
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 3650 -subj /CN=node \
        -addext "subjectAltName=IP:$ADDRESS" -keyout $CLUSTER/key -out $CLUSTER/cert
    echo token,admin,admin,system:masters >$CLUSTER/tokens
    cat >$KUBECONFIG <<END
apiVersion: v1
kind: Config
current-context: guest
contexts: [{ name: guest, context: { cluster: guest, user: admin } }]
clusters: [{ name: guest, cluster: { server: "$API", certificate-authority: $CLUSTER/cert } }]
users: [{ name: admin, user: { token: token } }]
END
}

start_api_server() {
    daemon etcd --data-dir /run/etcd --unsafe-no-fsync --log-level error \
        --heartbeat-interval 500 --election-timeout 2500 \
        --{listen,advertise}-client-urls=http://127.0.0.1:2379
    daemon kube-apiserver --etcd-servers http://127.0.0.1:2379 \
        --{bind,advertise}-address="$ADDRESS" --service-cluster-ip-range 10.7.0.0/24 \
        --{tls-cert,service-account-key}-file=$CLUSTER/cert \
        --{tls-private,service-account-signing}-key-file=$CLUSTER/key \
        --service-account-issuer "$API" --token-auth-file $CLUSTER/tokens \
        --kubelet-preferred-address-types InternalIP --enable-priority-and-fairness=false \
        --endpoint-reconciler-type none
    within 180 'an API server that is ready' \
        curl --fail --cacert $CLUSTER/cert --oauth2-bearer token "$API/readyz"
}

start_controllers() {
    local common=(--kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0)
    daemon kube-scheduler "${common[@]}"
    daemon kube-controller-manager "${common[@]}" --root-ca-file $CLUSTER/cert \
        --controllers deployment,replicaset,job,cronjob,garbagecollector \
        --controllers serviceaccount,root-ca-cert-publisher,nodelifecycle
}

start_node() {
    cat >$CLUSTER/kubelet <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
address: $ADDRESS
resolvConf: ""
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
makeIPTablesUtilChains: false
localStorageCapacityIsolation: false
authentication: { anonymous: { enabled: true }, webhook: { enabled: false } }
authorization: { mode: AlwaysAllow }
tlsCertFile: $CLUSTER/cert
tlsPrivateKeyFile: $CLUSTER/key
END
    daemon kubelet --kubeconfig $KUBECONFIG --config $CLUSTER/kubelet --node-ip "$ADDRESS" \
        --housekeeping-interval 60s
    within 180 'a node that is ready' kubectl wait --for condition=Ready node/guest
}

start_cluster() {
    progress "starting $(kubelet --version) with containerd $(package_version containerd)"
    start_containerd
    import_image
    write_access
    start_api_server
    start_controllers
    start_node
}

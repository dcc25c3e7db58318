# Turns new namespaces into a machine. The current folder has its /etc and /var, $BIN has etcdkit, and $ETCD is the server.
set -euo pipefail
mount -t proc proc /proc
ip link set lo up
hostname m1
mkdir -p etc var/lib var/backups run/systemd/system bin
cp "$SCRIPTS/systemctl" bin/
ln -sf "$ETCD" bin/etcd
cp "$BIN/etcdkit" bin/ # a link would lead out of the machine
mount --bind bin /usr/local/bin
for folder in etc run var/lib var/backups; do mount -n --bind $folder /$folder; done
export PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin HOME=/var/lib/root
export AWS_EC2_METADATA_DISABLED=true ETCDCTL_COMMAND_TIMEOUT=2m ETCDCTL_DIAL_TIMEOUT=2m
cd /
trap 'echo "failed: $BASH_COMMAND" >&2' ERR

start_etcd() {
  systemctl start etcd
  until etcdkit get state --endpoints http://127.0.0.1:2379 >/dev/null 2>&1; do sleep 0.1; done
}

# The command that the release has begun, and that each later one must be able to finish.
restore() { etcdkit node restore @main/latest --yes --api-servers-stopped; }

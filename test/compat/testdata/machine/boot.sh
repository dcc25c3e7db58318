# Turns new namespaces into a machine. The current folder has its /etc and /var, $BIN has etcdkit, and $ETCD is the server.
set -euo pipefail
mount -t proc proc /proc
ip link set lo up
hostname m1
mkdir -p etc var/lib var/backups var/cache run/systemd/system bin
cp "$SCRIPTS/systemctl" bin/
ln -sf "$ETCD" bin/etcd
cp "$BIN/etcdkit" bin/ # a link would lead out of the machine
mount --bind bin /usr/local/bin
for folder in etc run var/lib var/backups var/cache; do mount -n --bind $folder /$folder; done
export PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin HOME=/var/lib/root
export AWS_EC2_METADATA_DISABLED=true ETCDCTL_COMMAND_TIMEOUT=2m ETCDCTL_DIAL_TIMEOUT=2m
cd /
trap 'echo "failed: $BASH_COMMAND" >&2' ERR

start_etcd() {
  systemctl start etcd
  until etcdkit get state --endpoints http://127.0.0.1:2379 >/dev/null 2>&1; do sleep 0.1; done
}

# start_lab starts a second cluster, which is not the etcd of this node.
start_lab() {
  etcd --data-dir /var/lib/lab --listen-peer-urls http://127.0.0.1:22380 \
    --listen-client-urls http://127.0.0.1:22379 --advertise-client-urls http://127.0.0.1:22379 >/run/lab.log 2>&1 &
  until etcdkit get state --endpoints http://127.0.0.1:22379 >/dev/null 2>&1; do sleep 0.1; done
}

install_etcd() {
  mkdir -p /etc/systemd/system /etc/default /etc/cron.d /var/lib/root
  echo 'root:x:0:0::/var/lib/root:/bin/sh' >/etc/passwd
  cat >/etc/systemd/system/etcd.service <<'END'
[Service]
EnvironmentFile=-/etc/default/etcd
ExecStart=/usr/local/bin/etcd
END
  cat >/etc/default/etcd <<'END'
ETCD_NAME=m1
ETCD_DATA_DIR=/var/lib/etcd
ETCD_LISTEN_CLIENT_URLS=http://127.0.0.1:2379
ETCD_ADVERTISE_CLIENT_URLS=http://127.0.0.1:2379
ETCD_LISTEN_PEER_URLS=http://127.0.0.1:2380
ETCD_INITIAL_ADVERTISE_PEER_URLS=http://127.0.0.1:2380
ETCD_INITIAL_CLUSTER=m1=http://127.0.0.1:2380
END
  start_etcd
}

# use_scheduler leaves the machine with $SCHEDULER, which is systemd or cron. This cron only sleeps.
use_scheduler() {
  [ "$SCHEDULER" = cron ] || return 0
  rmdir /run/systemd/system
  mkdir /run/sbin && cp /bin/sleep /run/sbin/cron && mount --bind /run/sbin /usr/sbin
  /usr/sbin/cron infinity >/dev/null 2>&1 &
}

# scheduled prints each command with which the scheduler starts a job.
scheduled() {
  if [ "$SCHEDULER" = cron ]; then
    grep "^[^#].* job run $1 " /etc/cron.d/etcdkit | cut -d' ' -f7- || :
    return
  fi
  local timer service
  for timer in /etc/systemd/system/timers.target.wants/*.timer; do
    service=$(basename "$timer" .timer).service
    if systemctl cat "$service" | grep "^ExecStart=.* job run $1 " >/dev/null; then echo "systemctl start $service"; fi
  done
}

run_scheduled() {
  local command
  command=$(scheduled "$1")
  env -i PATH="$PATH" sh -c "${command:?job $1 is not scheduled}"
}

public_key() { grep -om1 'age1[a-z0-9]*' /etc/etcdkit/backup.key; }

# The command that the release has begun, and that each later one must be able to finish.
restore() { etcdkit node restore @main/latest --yes --api-servers-stopped; }

# Sets up backups for an etcd under systemd, once with cron and once with a timer. Then a restore is cut off.
. "$SCRIPTS/boot.sh"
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
etcdkit put state saved

# With a line in /etc/cron.d, init would install no timer. So the line waits in another folder.
rmdir /run/systemd/system
mkdir /run/sbin && touch /run/sbin/cron && mount --bind /run/sbin /usr/sbin
etcdkit snapshot init /var/backups/etcd/ --schedule daily
umount /usr/sbin
mv /etc/cron.d /etc/cron.d.unused
mkdir /run/systemd/system
etcdkit snapshot init --schedule daily

etcdkit put state later
touch /run/power-cut
restore || [ $? = 137 ]
test -f /var/lib/etcdkit-node/job.json

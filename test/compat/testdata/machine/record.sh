# Sets up backups for an etcd under systemd, once with cron and once with a timer. Then a restore is cut off.
. "$SCRIPTS/boot.sh"
install_etcd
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

# Sets up a job of each kind under $SCHEDULER, and leaves the state of a passed run, a retried run, a failed run that
# a chat was told of, and no run. A second cluster has its own repository, and all jobs but one share a chat.
. "$SCRIPTS/boot.sh"
use_scheduler
install_etcd
etcdkit put state saved
etcdkit put /registry/secrets/default/plain '{"apiVersion":"v1","kind":"Secret","metadata":{"name":"plain"}}'

etcdkit snapshot init /var/backups/etcd/ --schedule hourly
(umask 077 && echo http://127.0.0.1:9/ping >/etc/etcdkit/ping-url)
etcdkit job set local --kind backup --schedule 'daily 04:30' --repository /var/backups/copy/ --time-limit 30m \
  -- --keep-last 6 --label site=a --label copy=local
etcdkit job set verify --schedule 'sun 04:30'
etcdkit job set age --ping-url file:/etc/etcdkit/ping-url
etcdkit job set health --schedule 10m
etcdkit job set scan
etcdkit job set defrag
etcdkit job set paused --kind health --schedule off
printf '  by-hand:\n    kind: health\n    schedule: 6h\n' >>/etc/etcdkit/jobs.yaml
etcdkit job apply

for job in backup local verify age; do run_scheduled $job; done
# The gateway of etcd stands in for a chat, because it accepts any JSON.
(umask 077 && echo http://127.0.0.1:2379/v3/maintenance/status >/etc/etcdkit/chat-url)
etcdkit job set scan --chat-url file:/etc/etcdkit/chat-url
etcdkit job set local --retry-for 10m
systemctl stop etcd
run_scheduled local &
until etcdkit job list local -o json | grep retryCause >/dev/null; do sleep 0.1; done
start_etcd
wait $!
run_scheduled scan || [ $? = 3 ] # the Secret is not encrypted

start_lab
etcdkit snapshot init /var/backups/lab/ --context lab --endpoints http://127.0.0.1:22379 --schedule hourly
etcdkit job set health-lab --kind health --context lab --schedule '*/15 8-18 * * 1-5'
etcdkit job set verify-lab --kind verify --repository @lab
(umask 077 && echo http://127.0.0.1:22379/v3/maintenance/status >/etc/etcdkit/shared-chat-url)
etcdkit job set --chat-url file:/etc/etcdkit/shared-chat-url
etcdkit job apply -o json >/var/lib/jobs-applied.json
# Only the records of saves know these repositories. The last save of the cluster goes elsewhere.
etcdkit config set-repository spare /var/backups/spare/
etcdkit snapshot save @spare
etcdkit snapshot save /var/backups/sealed/ --encrypt-to "$(public_key)"
etcdkit snapshot save @main
mv /var/backups/lab /run/lab
run_scheduled backup-lab || [ $? = 1 ]
mv /run/lab /var/backups/lab
etcdkit job list -o json >/var/lib/jobs-listed.json

# Finishes the restore that record.sh has left, and runs the backup jobs that it has installed.
. "$SCRIPTS/boot.sh"
old_data=$(echo /var/lib/etcd/member.old-*)
restore
test "$(etcdkit get state --print-value-only)" = saved
test ! -e /var/lib/etcdkit-node/job.json
test "$(echo /var/lib/etcd/member.old-*)" = "$old_data" # the job went on, and did not begin anew
test "$(etcdkit db get "$old_data/snap/db" state)" = later

# saves checks that a job stores a backup of the present state, which the stored key opens.
saves() {
  local state=$1
  shift
  etcdkit put state "$state"
  env -i PATH="$PATH" "$@"
  etcdkit snapshot verify @main --latest --drill
  test "$(etcdkit db get @main/latest state)" = "$state"
}
saves timer systemctl start etcdkit-backup.service
saves cron sh -c "$(cut -d' ' -f7- /etc/cron.d.unused/etcdkit)"
etcdkit snapshot age @main --max 1h

key=$(sha256sum /etc/etcdkit/backup.key)
etcdkit snapshot init --schedule daily
test "$(sha256sum /etc/etcdkit/backup.key)" = "$key"
saves repeated systemctl start etcdkit-backup.service

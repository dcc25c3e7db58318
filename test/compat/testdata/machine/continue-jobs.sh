# Lists, runs, changes and removes the jobs that record-jobs.sh has installed.
. "$SCRIPTS/boot.sh"
use_scheduler
start_etcd
has_lab() { [ -e /var/lib/lab ]; }
if has_lab; then start_lab; fi
mkdir -p /var/cache/etcdkit/verify # job set has created it, but the oldest records lack /var/cache
etcdkit job list -o json >/var/lib/jobs-listed-today.json

# The records of job apply still show which jobs are tested, and notice a secret that has changed since.
if [ -e /var/lib/jobs-applied.json ]; then
  etcdkit job apply -o json | tee /run/applied.json
  test "$(grep -o '"action": *"unchanged"' /run/applied.json | wc -l)" = "$(has_lab && echo 12 || echo 9)"
  echo http://127.0.0.1:9/other >/etc/etcdkit/ping-url
  etcdkit job apply --dry-run | grep 'ping-url has changed'
fi

# The records of saves notice an unmounted disk, and refuse clear text where the repository cannot be listed.
refuses() {
  local reason=$1 code=0
  shift
  "$@" 2>/run/refusal || code=$?
  cat /run/refusal
  test $code = 5
  grep -q "$reason" /run/refusal
}
if has_lab; then
  mv /var/backups/spare /run/spare
  refuses 'has stored backups there' etcdkit snapshot save @spare
  chmod 300 /var/backups/sealed{/*,}
  refuses 'is encrypted' setpriv --bounding-set -dac_override,-dac_read_search etcdkit snapshot save /var/backups/sealed/
  chmod 700 /var/backups/sealed{,/*}
fi

# saves checks that a job stores an encrypted backup of the present state.
saves() {
  local job=$1 repository=$2 state=$RANDOM
  etcdkit put state $state
  run_scheduled "$job"
  test "$(etcdkit db get "${repository}latest" state --identity /etc/etcdkit/backup.key)" = $state
  if etcdkit db get "${repository}latest" state --config none; then false; fi
}
saves backup /var/backups/etcd/
saves local /var/backups/copy/
etcdkit snapshot show /var/backups/copy/ latest | grep copy=local
etcdkit del --yes /registry/secrets/default/plain
etcdkit put --yes /registry/secrets/default/sealed k8s:enc:aescbc:v1:key1:0123456789abcdef0123456789abcdef
echo none >/etc/etcdkit/ping-url # a ping to the recorded, closed port would be repeated for half a minute
told() { compgen -G '/var/lib/etcdkit/jobs/*scan*.chat'; }
[ ! -e /etc/etcdkit/chat-url ] || told
for job in verify age health scan defrag; do run_scheduled $job; done
if told; then false; fi # the chat has heard of the failure from the release, and of its end from this build
etcdkit job list -o json >/run/listed.json
test "$(grep -o '"result": *"succeeded"' /run/listed.json | wc -l)" = 7

# A change finds the units and lines of the release, and adds no second ones.
etcdkit job set local --schedule 6h
test "$(scheduled local | wc -l)" = 1
saves local /var/backups/copy/
etcdkit job remove local
test -z "$(scheduled local)"
saves backup /var/backups/etcd/

# The second repository keeps its cluster, and the shared chat hears that its job works again.
if has_lab; then
  told_of_lab() { compgen -G '/var/lib/etcdkit/jobs/*backup-lab*.chat'; }
  told_of_lab
  etcdkit put state of-lab --context lab
  etcdkit snapshot save @lab --no-prune
  test "$(etcdkit db get @lab/latest state)" = of-lab
  etcdkit put state of-job --context lab
  for job in backup-lab verify-lab health-lab; do run_scheduled $job; done
  test "$(etcdkit db get @lab/latest state)" = of-job
  if told_of_lab; then false; fi
fi

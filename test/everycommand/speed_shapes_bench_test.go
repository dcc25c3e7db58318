//go:build bench && linux

package everycommand_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"

	"github.com/etcdkit/etcdkit/objects/sample"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/faultproxy"
	"github.com/etcdkit/etcdkit/test/support/gendb"
)

// generator makes the inputs of a shape.
type generator struct {
	usual int    // the usual size; 0 for a shape without sizes
	unit  string // of the size
	fill  func(in *input, size int)
}

func generators() map[shape]generator {
	return map[shape]generator{
		startShape:       {0, "", func(*input, int) {}},
		keysShape:        {10_000, "keys of 1 KiB", (*input).fillKeys},
		smallLargeShape:  {60, "values of 100 KB, after three times as many pods", func(in *input, n int) { in.fillMixed("secrets", "Secret", n) }},
		largeSmallShape:  {60, "values of 100 KB, before three times as many pods", func(in *input, n int) { in.fillMixed("configmaps", "ConfigMap", n) }},
		crdsShape:        {150, "CRDs of 40 KB", (*input).fillDefinitions},
		planesShape:      {10, "control planes, and one more behind 150 times as many other keys", (*input).fillPlanes},
		deletionsShape:   {30, "values of 100 KB", (*input).fillDeletions},
		usersShape:       {10, "users and roles, in a cluster of three members", (*input).fillUsers},
		segmentsShape:    {40, "segments of a change log in S3", (*input).fillSegments},
		kubernetesShape:  {3000, "objects, of which a third are pods", (*input).fillKubernetes},
		directoriesShape: {1000, "users with two directories each", (*input).fillDirectories},
		tenantsShape:     {10, "directories of 1,000 small keys", func(in *input, n int) { in.fillTenants("", n) }},
		longNamesShape:   {10, "directories of 1,000 small keys with a long common beginning", func(in *input, n int) { in.fillTenants(longPath, n) }},
		tinyLargeShape:   {40, "Secrets of 300 KB, after 50 times as many tiny ones", (*input).fillTinyLarge},
		flatShape:        {20_000, "small keys in one directory", (*input).fillFlat},
		revisionsShape:   {2000, "revisions of one Lease", (*input).fillRevisions},
		leasesShape:      {1000, "leases, each with a key", (*input).fillLeases},
		changesShape:     {3000, "changes of 1 KiB, also in a WAL and a change log", (*input).fillChanges},
		mirrorShape:      {500, "keys of 1 KiB", (*input).fillMirror},
		backupsShape:     {500, "hourly backups in S3", (*input).fillBackups},
		copiesShape:      {30, "hourly backups in S3", (*input).fillCopies},
		releasesShape:    {5, "backups in S3, in each of which an object changes", (*input).fillReleases},
		logShape:         {20_000, "slow requests in etcd's log", (*input).fillLog},
		zerosShape:       {50, "MiB of zeros", (*input).fillZeros},
	}
}

// sampleObjects returns the objects of a small cluster, as an API server stores them.
func sampleObjects(b *testing.B) (all []sample.Object) {
	b.Helper()
	cluster, err := sample.NewCluster(time.Now())
	must(b, err)
	known := make(map[string]bool) // a transaction must not have the same key twice
	for _, o := range cluster.Objects() {
		// A cluster has only one such lease for each API server.
		if !known[o.Key] && !strings.Contains(o.Key, "/masterleases/") {
			all, known[o.Key] = append(all, o), true
		}
	}
	return all
}

func isPod(o sample.Object) bool { return strings.HasPrefix(o.Key, sample.Prefix+"/pods/") }

func podsOf(all []sample.Object) []sample.Object {
	return slices.DeleteFunc(slices.Clone(all), func(o sample.Object) bool { return !isPod(o) })
}

// besideKubernetes returns the options for the sample cluster and n more keys.
func (in *input) besideKubernetes(n int, object func(i int) (string, []byte)) gendb.Options {
	objects := sampleObjects(in.b)
	return gendb.Options{Keys: len(objects) + n, Object: func(i int) (string, []byte) {
		if i < len(objects) {
			return objects[i].Key, objects[i].Value
		}
		return object(i - len(objects))
	}}
}

func (in *input) serveSample() { in.serve(in.besideKubernetes(0, nil)) }

func (in *input) put(key, value string) {
	_, err := in.client.Put(in.b.Context(), key, value)
	must(in.b, err)
}

func (in *input) fillKeys(n int) {
	in.serve(gendb.Options{Keys: n, ValueBytes: 1024, Text: true, Compacted: true})
}

func (in *input) fillKubernetes(n int) {
	all := sampleObjects(in.b)
	pods, others := podsOf(all), slices.DeleteFunc(all, isPod)
	in.serve(in.besideKubernetes(n, func(i int) (string, []byte) {
		if i%3 == 0 {
			return renamed(pods[i/3%len(pods)], i)
		}
		o := others[(i-i/3)%len(others)]
		return fmt.Sprintf("%s-%d", o.Key, i), o.Value
	}))
}

// renamed returns a pod with a number in its name. The name keeps its length, so the encoding stays valid.
func renamed(pod sample.Object, number int) (key string, value []byte) {
	directory, name := path.Split(pod.Key)
	ending := fmt.Sprintf("%05s", strconv.FormatInt(int64(number), 36))
	other := name[:len(name)-len(ending)] + ending
	return directory + other, bytes.ReplaceAll(pod.Value, []byte(name), []byte(other))
}

// largeValue is the size of a release of Helm.
const largeValue = 100_000

// fillMixed writes pods, and large objects of a resource whose name decides which of the two come first.
func (in *input) fillMixed(resource, kind string, n int) {
	pods, data := podsOf(sampleObjects(in.b)), strings.Repeat("eHh4", largeValue/4)
	in.serve(in.besideKubernetes(4*n, func(i int) (string, []byte) {
		if i >= n {
			return renamed(pods[i%len(pods)], i)
		}
		return fmt.Sprintf("%s/%s/shop/release-%d", sample.Prefix, resource, i), fmt.Appendf(nil,
			`{"apiVersion":"v1","kind":%q,"metadata":{"name":"release-%d","namespace":"shop"},"data":{"release":%q}}`, kind, i, data)
	}))
}

// fillDefinitions writes CRDs with a large schema, and one object of each.
func (in *input) fillDefinitions(n int) {
	var fields []string
	for i := range 250 {
		fields = append(fields, fmt.Sprintf(`"field%d":{"type":"string","description":%q}`, i, strings.Repeat("text ", 23)))
	}
	schema := `{"openAPIV3Schema":{"type":"object","properties":{` + strings.Join(fields, ",") + `}}}`
	in.serve(in.besideKubernetes(2*n, func(i int) (string, []byte) {
		plural, kind, group := fmt.Sprintf("widgets%d", i/2), fmt.Sprintf("Widget%d", i/2), fmt.Sprintf("group%d.example.com", i/2%50)
		if i%2 == 1 {
			return path.Join(sample.Prefix, group, plural, "shop/first"), fmt.Appendf(nil,
				`{"apiVersion":"%s/v1","kind":%q,"metadata":{"name":"first","namespace":"shop"}}`, group, kind)
		}
		return definitionsPrefix + plural + "." + group, fmt.Appendf(nil,
			`{"apiVersion":"apiextensions.k8s.io/v1","kind":"CustomResourceDefinition","metadata":{"name":"%[1]s.%[2]s"},"spec":{"group":%[2]q,`+
				`"scope":"Namespaced","names":{"plural":%[1]q,"kind":%[3]q},"versions":[{"name":"v1","served":true,"storage":true,"schema":%[4]s}]}}`,
			plural, group, kind, schema)
	}))
}

// fillPlanes writes control planes that share an etcd with other keys. Each has a namespace and a ConfigMap.
func (in *input) fillPlanes(n int) {
	in.serve(in.besideKubernetes(150*n, func(i int) (string, []byte) { return fmt.Sprintf("/tenants/%d/profile", i), []byte("x") }))
	addPlane := func(prefix string) {
		configMap := path.Base(prefix) + "-settings"
		in.names = append(in.names, configMap)
		in.put(prefix+"/namespaces/default", `{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"default"}}`)
		in.put(prefix+"/configmaps/default/"+configMap, fmt.Sprintf(`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":%q,"namespace":"default"}}`, configMap))
	}
	for i := range n {
		addPlane(fmt.Sprintf("/plane-%d", i))
	}
	addPlane("/tenants/z/cluster")
}

// fillDeletions sets $FILLED to a prefix whose keys are written again for each run.
func (in *input) fillDeletions(n int) {
	in.serveSample()
	in.perRun["FILLED"] = func() string {
		for i := range n {
			in.put(fmt.Sprintf("/app/releases/%d", i), strings.Repeat("x", largeValue))
		}
		return "/app/"
	}
}

// fillUsers adds users with a role each, and the user admin with all roles.
func (in *input) fillUsers(n int) {
	in.newCluster(3).Start()
	in.client = etcdtest.Client(in.b, in.members[0].Endpoint)
	ctx, check := in.b.Context(), func(_ any, err error) { must(in.b, err) }
	check(in.client.UserAdd(ctx, "admin", "secret"))
	for i := range n {
		name := "team-" + strconv.Itoa(i)
		check(in.client.UserAdd(ctx, name, "secret"))
		check(in.client.RoleAdd(ctx, name))
		check(in.client.UserGrantRole(ctx, name, name))
		check(in.client.UserGrantRole(ctx, "admin", name))
	}
}

func (in *input) fillDirectories(n int) {
	in.serve(in.besideKubernetes(2*n, func(i int) (string, []byte) {
		return fmt.Sprintf("/app/users/%d/%s", i/2, []string{"profile", "sessions/1"}[i%2]), []byte("x")
	}))
}

const longPath = "services/checkout-frontend/production/europe-west/instances/"

func (in *input) fillTenants(dir string, n int) {
	value := bytes.Repeat([]byte("x"), 100)
	in.serve(gendb.Options{Keys: 1000 * n, Object: func(i int) (string, []byte) {
		return fmt.Sprintf("/app/tenant-%02d/%s%04d", i/1000, dir, i%1000), value
	}})
}

// fillTinyLarge writes the worst order of sizes: one page can have all large values.
func (in *input) fillTinyLarge(n int) {
	in.serve(in.besideKubernetes(51*n, func(i int) (string, []byte) {
		data := "eHh4"
		if i >= 50*n {
			data = strings.Repeat(data, 300_000/len(data))
		}
		return fmt.Sprintf("%s/secrets/shop/s%06d", sample.Prefix, i), fmt.Appendf(nil,
			`{"apiVersion":"v1","kind":"Secret","metadata":{"name":"s%06d","namespace":"shop"},"data":{"d":%q}}`, i, data)
	}))
}

func (in *input) fillFlat(n int) {
	in.serve(in.besideKubernetes(n, func(i int) (string, []byte) { return "/app/users/" + strconv.Itoa(i), []byte("x") }))
}

func (in *input) fillRevisions(n int) {
	const key = sample.Prefix + "/leases/kube-node-lease/busy"
	in.variables["KEY"] = key
	first := time.Now().UTC().Add(-time.Duration(n) * time.Second)
	in.serve(in.besideKubernetes(n, func(i int) (string, []byte) {
		return key, fmt.Appendf(nil, `{"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{"name":"busy","namespace":"kube-node-lease","uid":"u"},`+
			`"spec":{"holderIdentity":"busy","leaseDurationSeconds":40,"renewTime":%q}}`, first.Add(time.Duration(i)*time.Second).Format(time.RFC3339))
	}))
}

func (in *input) fillLeases(n int) {
	in.serveSample()
	grants, ctx := errgroup.WithContext(in.b.Context())
	grants.SetLimit(32)
	for i := range n {
		grants.Go(func() error {
			lease, err := in.client.Grant(ctx, 24*3600)
			if err != nil {
				return err
			}
			_, err = in.client.Put(ctx, "/app/sessions/"+strconv.Itoa(i), "x", clientv3.WithLease(lease.ID))
			return err
		})
	}
	must(in.b, grants.Wait())
	lease, err := in.client.Grant(in.b.Context(), 24*3600)
	must(in.b, err)
	_, err = in.client.Put(in.b.Context(), "/app/leader", "a", clientv3.WithLease(lease.ID))
	must(in.b, err)
	in.variables["LEASE"] = fmt.Sprintf("%x", lease.ID)
	in.saveDB()
}

// fillSegments stores a change log in which each change fills a segment.
func (in *input) fillSegments(n int) {
	in.serveSample()
	in.startStore()
	const archive = `"$KIT" snapshot archive "$REPO" --once --allow-clear-text --max-size 1KiB` + inStore
	in.shell(archive)
	for i := range n {
		in.put("/app/"+strconv.Itoa(i), strings.Repeat("x", 1024))
	}
	in.shell(archive)
}

// fillChanges sets $BASE to a repository from before the changes, $REPO to one with their change log, $CHAIN to one that
// also has a later backup, and $DATA to a copy of the data directory.
func (in *input) fillChanges(n int) {
	in.serveSample()
	in.path("BASE")
	in.path("DATA")
	in.variables["REPO"] = in.path("REPO") + "/"
	in.shell(`"$KIT" snapshot archive "$BASE/" --once`)
	etcdtest.Fill(in.b, in.client, "/app/", n, 1024)
	in.put(lastKey, "blue")
	in.shell(`cp -a "$BASE" "$REPO"; "$KIT" snapshot archive "$REPO" --once; cp -a "$REPO" "$REPO/../chain"`)
	in.variables["CHAIN"] = filepath.Join(in.dir, "chain") + "/"
	in.shell(`"$KIT" snapshot save "$CHAIN"`)
	in.members[0].Stop()
	in.shell(`cp -a "$MEMBER" "$DATA"`)
	in.members[0].Start()
	in.shell(`"$CTL" get ` + lastKey) // waits for the election
}

func (in *input) fillMirror(n int) {
	in.serve(gendb.Options{Keys: n, Object: func(i int) (string, []byte) {
		return "/app/" + strconv.Itoa(i), bytes.Repeat([]byte("v"), 1024) // they are copied before lastKey
	}})
	in.variables["MIRROR"] = etcdtest.StartServers(in.b, etcdtest.ServerOptions{}).Members[0].Endpoint
	in.distant["MIRROR"] = in.proxyTo(in.variables["MIRROR"])
	in.mirror = etcdtest.Client(in.b, in.variables["MIRROR"])
}

// placeBackups fills buckets with the same n hourly backups. They are copies of one real backup under other names.
func (in *input) placeBackups(n int, buckets ...string) (ids []string) {
	b := in.b
	saved := in.path("SAVED")
	in.shell(`"$KIT" snapshot save "$SAVED/" --compress zstd`)
	manifests, err := filepath.Glob(filepath.Join(saved, "*", "*"+repository.ManifestSuffix))
	if err != nil || len(manifests) != 1 {
		b.Fatalf("want one manifest, found %q: %v", manifests, err)
	}
	raw, err := os.ReadFile(manifests[0])
	must(b, err)
	model, err := repository.ParseManifest(raw)
	must(b, err)
	data, err := os.ReadFile(filepath.Join(filepath.Dir(manifests[0]), model.Data))
	must(b, err)
	member, err := strconv.ParseUint(model.MemberID, 16, 64)
	must(b, err)
	for hours := n - 1; hours >= 0; hours-- {
		m := *model
		m.CreatedAt, m.Writer.Run = model.CreatedAt.Add(-time.Duration(hours)*time.Hour), repository.NewRun()
		m.Name = repository.BaseName(m.CreatedAt, member, m.Writer.Run)
		m.Data = strings.Replace(model.Data, model.Name, m.Name, 1)
		raw, err := json.MarshalIndent(m, "", "  ")
		must(b, err)
		for _, bucket := range buckets {
			in.s3.Place(b, bucket, path.Join("etcd", m.ClusterID, m.Data), data, m.CreatedAt)
			in.s3.Place(b, bucket, path.Join("etcd", m.ClusterID, m.Name+repository.ManifestSuffix), raw, m.CreatedAt)
		}
		ids = append(ids, m.Writer.Run)
	}
	return ids
}

// fillBackups sets $OLDEST to the oldest backup that no run has named yet.
func (in *input) fillBackups(n int) {
	in.serveSample()
	bucket := in.startStore()
	ids := in.placeBackups(n, bucket)
	in.perRun["OLDEST"] = func() string {
		oldest := ids[0]
		ids = ids[1:]
		return oldest
	}
}

// fillCopies sets $TARGET to an empty repository, $COMPLETE to one that has all backups already, and $FAILING to one
// that answers each upload with 503.
func (in *input) fillCopies(n int) {
	in.serveSample()
	bucket := in.startStore()
	complete := in.s3.Bucket(in.b)
	in.placeBackups(n, bucket, complete)
	in.variables["COMPLETE"] = "s3://" + complete + "/etcd/"
	failing := in.s3.Bucket(in.b)
	in.store.Add(faultproxy.Rule{Method: http.MethodPut, Path: failing, Status: http.StatusServiceUnavailable})
	in.variables["FAILING"] = "s3://" + failing + "/etcd/"
	in.perRun["TARGET"] = func() string { return "s3://" + in.s3.Bucket(in.b) + "/etcd/" }
}

func (in *input) fillReleases(n int) {
	in.serveSample()
	in.startStore()
	for release := range n {
		resp, err := in.client.Put(in.b.Context(), sample.Prefix+"/configmaps/shop/app", fmt.Sprintf(
			`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"app","namespace":"shop","uid":"u"},"data":{"release":"r%d"}}`, release))
		must(in.b, err)
		_, err = in.client.Compact(in.b.Context(), resp.Header.GetRevision(), clientv3.WithCompactPhysical())
		must(in.b, err)
		in.shell(`"$KIT" snapshot save "$REPO" --allow-clear-text` + inStore)
	}
}

func (in *input) fillLog(n int) {
	var log []byte
	first := time.Now().UTC().Add(-time.Duration(n) * time.Second)
	for i := range n {
		log = fmt.Appendf(log, `{"level":"warn","ts":%q,"caller":"txn/util.go:93","msg":"apply request took too long","took":"412.333123ms",`+
			`"expected-duration":"100ms","prefix":"read-only range ","request":"key:\"/registry/pods/shop/web-%d\" ",`+
			`"response":"range_response_count:1 size:4321"}`+"\n", first.Add(time.Duration(i)*time.Second).Format(time.RFC3339Nano), i)
	}
	must(in.b, os.WriteFile(in.path("LOG"), log, 0o600))
}

func (in *input) fillZeros(mib int) {
	must(in.b, os.WriteFile(in.path("DB"), nil, 0o600))
	must(in.b, os.Truncate(in.variables["DB"], int64(mib)<<20))
}

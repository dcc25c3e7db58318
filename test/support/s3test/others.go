package s3test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"

	"github.com/etcdkit/etcdkit/test/support/certs"
	"github.com/etcdkit/etcdkit/test/support/porttest"
	"github.com/etcdkit/etcdkit/test/support/process"
)

// Others returns the functions that start the servers that operators use, by name. Their programs must be in PATH.
// Their Server has no Dir and no User.
func Others() map[string]func(testing.TB) *Server {
	return map[string]func(testing.TB) *Server{"MinIO": startMinIO, "SeaweedFS": startSeaweedFS, "Ceph": startCeph}
}

// launch prepares one server.
type launch struct {
	*Server
	t         testing.TB
	dir, addr string
	env       []string
}

func newLaunch(t testing.TB) *launch {
	t.Helper()
	addr := porttest.Reserve(t)
	dir, err := os.MkdirTemp("", "s3") // short enough for sockets
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return &launch{&Server{URL: "http://" + addr, AccessKey: account().key, SecretKey: account().secret}, t, dir, addr, cleanEnv()}
}

func (l *launch) program(name string) string {
	l.t.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		l.t.Skipf("%s is not in PATH; CONTRIBUTING.md says how to install it", name)
	}
	return path
}

func (l *launch) start(name string, args ...string) {
	l.t.Helper()
	l.Process = process.Start(l.t, process.Command{Path: l.program(name), Args: args, Env: l.env, Log: filepath.Join(l.dir, name+".log")})
}

func (l *launch) run(name string, args ...string) {
	l.t.Helper()
	cmd := exec.CommandContext(l.t.Context(), l.program(name), args...)
	cmd.Env = l.env
	if out, err := cmd.CombinedOutput(); err != nil {
		l.t.Fatalf("%s: %v\n%s", name, err, strings.ReplaceAll(string(out), l.SecretKey, "SECRET"))
	}
}

func (l *launch) write(name, content string) string {
	l.t.Helper()
	path := filepath.Join(l.dir, name)
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		l.t.Fatal(err)
	}
	return path
}

// await waits until the server stores an object. Some accept connections much earlier.
func (l *launch) await() *Server {
	l.t.Helper()
	l.Process.Await(l.answers)
	client := l.Client(l.t)
	l.Process.Await(func(ctx context.Context) bool {
		_ = client.MakeBucket(ctx, "ready", minio.MakeBucketOptions{}) // it exists after the first try
		_, err := client.PutObject(ctx, "ready", "x", strings.NewReader("x"), 1, minio.PutObjectOptions{})
		return err == nil
	})
	return l.Server
}

func startMinIO(t testing.TB) *Server { return StartMinIO(t, nil) }

// StartMinIO starts MinIO, with TLS if ca is set.
func StartMinIO(t testing.TB, ca *certs.CA) *Server {
	t.Helper()
	l := newLaunch(t)
	if ca != nil {
		pair, dir := ca.Server(t), filepath.Join(l.dir, "certs")
		l.URL, l.tls = "https://"+l.addr, ca.ClientConfig(t)
		err := errors.Join(os.Mkdir(dir, 0o700), os.Symlink(pair.CertFile, filepath.Join(dir, "public.crt")), os.Symlink(pair.KeyFile, filepath.Join(dir, "private.key")))
		if err != nil {
			t.Fatal(err)
		}
	}
	l.env = append(l.env, "MINIO_ROOT_USER="+l.AccessKey, "MINIO_ROOT_PASSWORD="+l.SecretKey, "MINIO_UPDATE=off", "MINIO_BROWSER=off", "MINIO_CALLHOME_ENABLE=off")
	l.start("minio", "server", "--quiet", "--address", l.addr, "--certs-dir", filepath.Join(l.dir, "certs"), filepath.Join(l.dir, "data"))
	return l.await()
}

func startSeaweedFS(t testing.TB) *Server {
	t.Helper()
	l := newLaunch(t)
	users := l.write("users.json", fmt.Sprintf(`{"identities": [{"name": "admin", "credentials": [{"accessKey": %q, "secretKey": %q}],
		"actions": ["Admin", "Read", "List", "Tagging", "Write"]}]}`, l.AccessKey, l.SecretKey))
	port := func(addr string) string {
		_, number, _ := net.SplitHostPort(addr)
		return number
	}
	args := []string{
		"server", "-dir=" + l.dir, "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false", "-master.volumeSizeLimitMB=128", "-volume.max=500",
		"-s3", "-s3.port=" + port(l.addr), "-s3.port.iceberg=0", "-s3.config=" + users,
		"-filer.localSocket=" + filepath.Join(l.dir, "filer.sock"), "-s3.localSocket=" + filepath.Join(l.dir, "s3.sock"),
	}
	for _, flag := range []string{"master.port", "master.port.grpc", "volume.port", "volume.port.grpc", "filer.port", "filer.port.grpc", "s3.port.grpc"} {
		args = append(args, "-"+flag+"="+port(porttest.Reserve(t)))
	}
	l.start("weed", args...)
	return l.await()
}

// cephConfig describes one monitor and one disk in memory, without a manager and without keys.
const cephConfig = `[global]
fsid = FSID
mon host = v2:MONITOR
public addr = 127.0.0.1
cluster addr = 127.0.0.1
auth cluster required = none
auth service required = none
auth client required = none
ms mon client mode = crc
run dir = DIR
admin socket = DIR/$name.$pid.asok
log file = DIR/$name.log
mon cluster log file = DIR/cluster.log
crash dir = DIR
mon data = DIR/mon
osd data = DIR/osd
osd objectstore = memstore
memstore device bytes = 4294967296
osd pool default size = 1
osd pool default pg num = 4
osd pool default pgp num = 4
osd crush chooseleaf type = 0
rgw data = DIR
rgw frontends = beast endpoint=GATEWAY
`

func startCeph(t testing.TB) *Server {
	t.Helper()
	const fsid = "6e7c1f0a-3b52-4d0e-9a41-5c2d8f7b9e10"
	l, monitor := newLaunch(t), porttest.Reserve(t)
	config := strings.NewReplacer("FSID", fsid, "MONITOR", monitor, "DIR", l.dir, "GATEWAY", l.addr).Replace(cephConfig)
	l.env = append(l.env, "CEPH_CONF="+l.write("ceph.conf", config))
	if err := os.Mkdir(filepath.Join(l.dir, "osd"), 0o700); err != nil {
		t.Fatal(err)
	}
	monitors := filepath.Join(l.dir, "monmap")
	l.run("monmaptool", "--create", "--addv", "a", "[v2:"+monitor+"]", "--fsid", fsid, monitors)
	l.run("ceph-mon", "-i", "a", "--mkfs", "--monmap", monitors)
	l.start("ceph-mon", "-i", "a", "-f")
	l.run("ceph", "--connect-timeout", "90", "osd", "create")
	l.run("ceph-osd", "-i", "0", "--mkfs")
	l.start("ceph-osd", "-i", "0", "-f")
	l.start("radosgw", "-f", "-n", "client.rgw")
	l.Process.Await(l.answers)
	l.run("radosgw-admin", "user", "create", "--uid", "admin", "--display-name", "admin", "--access-key", l.AccessKey, "--secret", l.SecretKey)
	return l.await()
}

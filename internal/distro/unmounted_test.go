package distro_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/test/support/machinetest"
)

func TestADiskThatIsNotMounted(t *testing.T) {
	t.Parallel()
	const (
		own     = "LABEL=etcd /var/lib/etcd ext4 defaults,nofail 0 2\n"
		other   = "/dev/sdb /mnt/disk xfs defaults\n"
		bind    = "/mnt/disk/etcd /var/lib/etcd none bind\n" + other
		unit    = "etc/systemd/system/var-lib-etcd.mount"
		enabled = "etc/systemd/system/local-fs.target.wants/var-lib-etcd.mount"
	)
	unitFile := &fstest.MapFile{Data: []byte("[Mount]\nWhat=/dev/sdb\nWhere=/var/lib/etcd\n")}
	link := func(target string) *fstest.MapFile {
		return &fstest.MapFile{Mode: fs.ModeSymlink, Data: []byte(target)}
	}
	for name, tc := range map[string]struct {
		fstab   string
		mounted []string // the device, the root and the mount point
		files   fstest.MapFS
		want    string
	}{
		"missing":               {fstab: "UUID=1 / ext4 defaults\n" + own, want: "mount /var/lib/etcd"},
		"mounted":               {fstab: own, mounted: []string{"8:16 / /var/lib/etcd"}},
		"no entry":              {fstab: "UUID=1 / ext4 defaults\n/swap none swap sw\n/dev/sdb /var/lib/etcd-events ext4\n"},
		"a comment":             {fstab: " #" + own},
		"noauto":                {fstab: "LABEL=etcd /var/lib/etcd ext4 noauto 0 2\n"},
		"edited elsewhere":      {fstab: "\ufeffLABEL=etcd\t/var//lib/etcd/\text4\r\n", want: "mount /var/lib/etcd"},
		"a parent":              {fstab: own + "/dev/sdc /var ext4\n", want: "mount /var"},
		"below a mounted one":   {fstab: own + "/dev/sdc /var ext4\n", mounted: []string{"8:32 / /var"}, want: "mount /var/lib/etcd"},
		"an inner one covers":   {fstab: "/dev/sdc /var ext4\n", mounted: []string{"8:16 / /var/lib/etcd"}},
		"a link into the disk":  {fstab: other, files: fstest.MapFS{"var/lib/etcd": link("../../mnt/disk/etcd")}, want: "mount /mnt/disk"},
		"a link in the entry":   {fstab: own, files: fstest.MapFS{"var/lib/etcd": link("/mnt/disk")}, mounted: []string{"8:16 / /mnt/disk"}},
		"a loop of links":       {fstab: other, files: fstest.MapFS{"var/lib/etcd": link("etcd")}},
		"a space":               {fstab: `/dev/sdb /a\040b ext4`, files: fstest.MapFS{"var/lib/etcd": link("/a b")}, want: "mount '/a b'"},
		"a bind mount":          {fstab: bind, mounted: []string{"8:16 / /mnt/disk", "8:16 /etcd /var/lib/etcd"}},
		"a bind without a disk": {fstab: bind, want: "mount /mnt/disk && mount /var/lib/etcd"},
		"a bind of the root disk": {
			fstab: bind, mounted: []string{"8:1 /mnt/disk/etcd /var/lib/etcd"}, want: "umount /var/lib/etcd && mount /mnt/disk && mount /var/lib/etcd",
		},
		"a bind onto itself":   {fstab: "/var/lib/etcd /var/lib/etcd none bind\n", mounted: []string{"8:1 /var/lib/etcd /var/lib/etcd"}},
		"a container with etc": {fstab: own, mounted: []string{"8:2 /etc /etc"}},
		"a unit":               {files: fstest.MapFS{unit: unitFile, enabled: link("../var-lib-etcd.mount")}, want: "systemctl start var-lib-etcd.mount"},
		"a disabled unit":      {files: fstest.MapFS{unit: unitFile}},
	} {
		table := ""
		for _, m := range append([]string{"8:1 / /"}, tc.mounted...) {
			table += "30 1 " + m + " rw,relatime shared:1 - ext4 /dev/sda rw\n"
		}
		root := machinetest.New(t, tc.files, fstest.MapFS{"etc/fstab": {Data: []byte(tc.fstab)}, "proc/self/mountinfo": {Data: []byte(table)}})
		if got := distro.UnmountedAt(root, root.Path("/var/lib/etcd")).Mount; got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
		if err := os.Remove(filepath.Join(string(root), "proc/self/mountinfo")); err != nil {
			t.Fatal(err)
		}
		if got := distro.UnmountedAt(root, root.Path("/var/lib/etcd")); got.Point != "" {
			t.Errorf("%s: got %v without a table of mounts", name, got)
		}
	}
}

func TestAMovedAPIServer(t *testing.T) {
	t.Parallel()
	const api = "metadata: {name: kube-apiserver}\n" + apiOfLocal
	for places, want := range map[string]string{
		"kube-apiserver.yaml":                               "mv /etc/kubernetes/kube-apiserver.yaml /etc/kubernetes/manifests/kube-apiserver.yaml",
		"kube-apiserver.yaml manifests/kube-apiserver.yaml": "",
		"kube-apiserver.yaml manifests/api.yaml":            "",
		"stopped-manifests/kube-apiserver.yaml":             "",
	} {
		root := fstest.MapFS{}
		for place := range strings.FieldsSeq(places) {
			root["etc/kubernetes/"+place] = &fstest.MapFile{Data: []byte(api)}
		}
		got := distro.Node{Etcd: distro.Service{Manager: distro.Kubelet}}.MovedAPIServer(root).String()
		if !strings.HasSuffix(got, want) || (got == "") != (want == "") {
			t.Errorf("%s: got %q, want %q", places, got, want)
		}
	}
}

//go:build nodes

package nodes_test

import (
	"fmt"
	"testing"
)

// The first member begins alone, so it has no flag that would keep it from starting a second cluster.
const plainUnit = `[Service]
User=etcd
Environment=ETCD_NAME=%%m ETCD_DATA_DIR=/var/lib/etcd
ExecStart=/usr/bin/etcd --listen-client-urls http://%[1]s:2379 --advertise-client-urls http://%[1]s:2379 \
  --listen-peer-urls http://%[1]s:2380 --initial-advertise-peer-urls http://%[1]s:2380
Restart=always
[Install]
WantedBy=multi-user.target
`

func TestRejoinWithAPlainUnit(t *testing.T) {
	beforeARelease(t)
	bootNew(t, "m1", "m2", "m3")
	m1, m2, m3 := &machine{t: t, name: "m1"}, &machine{t: t, name: "m2"}, &machine{t: t, name: "m3"}
	for i, m := range []*machine{m1, m2, m3} {
		m.write("/root/etcd.service", fmt.Sprintf(plainUnit, fmt.Sprintf("10.99.0.%d", 21+i)))
		m.run("install -m 644 etcd.service /lib/systemd/system/; install -d -m 700 -o etcd -g etcd /var/lib/etcd; systemctl enable etcd")
	}
	m1.run("systemctl start etcd")
	m1.await("etcdkit put mark saved")

	r := beginRecovery(t)
	r.run(m2, "etcdkit node rejoin --endpoints http://10.99.0.21:2379")
	r.run(m3, "etcdkit node rejoin --endpoints http://10.99.0.21:2379")
	r.run(m1, "etcdkit node rejoin")
	m1.run("etcdkit get mark", "saved")
	m1.run("etcdkit member list", m1.run("cat /etc/machine-id"))
	m1.awaitRecovered()

	// The setting outlasts an upgrade of the package and a reboot.
	m1.run("install -m 644 etcd.service /lib/systemd/system/")
	m1.reboot()
	m1.run("systemctl show -p Environment etcd", "ETCD_INITIAL_CLUSTER_STATE=existing")
}

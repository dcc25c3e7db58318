package distro

import (
	"cmp"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/etcd"
)

// rancherSettings are the settings of a server of k3s or RKE2. A flag overrides the files, a later file an earlier one, and
// each file the variables. Source: pkg/configfilearg/parser.go and pkg/cli/cmds/server.go in k3s.
type rancherSettings struct {
	program string
	unit    unit
	files   []string // the configuration file, which may be missing, and then its drop-ins
	inFiles []Settings
}

func (h *host) readRancherSettings(program string, u unit) rancherSettings {
	s, flags := rancherSettings{program: program, unit: u}, parseFlags(u.command)
	config := cmp.Or(s.variable("config-file"), flags["config"], flags["c"], "/etc/rancher/"+program+"/config.yaml")
	dropIns := slices.Concat(h.glob(config+".d/*.yaml"), h.glob(config+".d/*.yml"))
	s.files = append([]string{config}, slices.Sorted(slices.Values(dropIns))...)
	for _, file := range s.files {
		inFile, _ := h.readYAML(file) // a missing file sets nothing
		s.inFiles = append(s.inFiles, inFile)
	}
	return s
}

// variable returns the value of the variable for a setting, such as RKE2_DATA_DIR.
func (s rancherSettings) variable(name string) string {
	return s.unit.variables[strings.ToUpper(s.program+"_"+strings.ReplaceAll(name, "-", "_"))]
}

// get returns the value of a setting, which can be secret.
func (s rancherSettings) get(name string, aliases ...string) string {
	value := s.variable(name)
	for _, layer := range append(slices.Clone(s.inFiles), parseFlags(s.unit.command)) {
		for _, spelling := range append(aliases, name) {
			value = cmp.Or(layer[spelling], value)
		}
	}
	return value
}

// filesWith returns the files that have a setting, or else the configuration file. Rancher writes its settings to a drop-in.
func (s rancherSettings) filesWith(name string) (files []string) {
	for i, inFile := range s.inFiles {
		if inFile[name] != "" {
			files = append(files, s.files[i])
		}
	}
	if files == nil {
		return s.files[:1]
	}
	return files
}

// externalEtcd returns the etcd that datastore-endpoint names, or nil. Only http and https mean etcd.
func (s rancherSettings) externalEtcd() *externalEtcd {
	e := &externalEtcd{tls: etcd.TLS{CACert: s.get("datastore-cafile"), Cert: s.get("datastore-certfile"), Key: s.get("datastore-keyfile")}}
	for endpoint := range strings.SplitSeq(s.get("datastore-endpoint"), ",") {
		u := parseURL(strings.TrimSpace(endpoint))
		if u.Scheme != "http" && u.Scheme != "https" {
			return nil
		}
		e.endpoints = append(e.endpoints, u.Scheme+"://"+u.Host) // without a user and a password
	}
	return e
}

// rancherKine returns the kine of a server whose files are in a directory, or nil if nothing shows that it has one.
// Source: pkg/cluster/storage.go in k3s, and docs/datastore/backup-restore.md in its manual.
func (h *host) rancherKine(s rancherSettings, server string) *Kine {
	k := &Kine{Node: Node{Endpoints: []string{"unix://" + server + "/kine.sock"}}}
	if s.program == "rke2" || s.get("kine-tls") == "true" { // RKE2 always sets it
		certs := server + "/tls/etcd/"
		k.Node = Node{
			Endpoints: []string{"unixs://" + server + "/kine.sock"},
			TLS:       etcd.TLS{CACert: certs + "server-ca.crt", Cert: certs + "client.crt", Key: certs + "client.key"},
		}
	}
	switch {
	case s.get("datastore-endpoint") != "":
		k.Database, k.Backup = "the database in its datastore-endpoint", "use the tools of that database, and keep "+server+"/token"
	case h.exists(server + "/db/state.db"):
		k.Database, k.Backup = "SQLite in "+server+"/db/state.db", "stop "+s.program+", and copy "+server+"/db and "+server+"/token"
	default:
		return nil
	}
	return k
}

package thisnode

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/etcdlog"
	"github.com/etcdkit/etcdkit/health/peerports"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/machine"
)

// State is what a check of the cluster has found out about the member of this node.
type State int

// The states.
const (
	NotAsked State = iota // also if the node has no member
	Answers
	Silent
)

// Known is what the caller knows already.
type Known struct {
	Node       distro.Node // the zero value if the cluster is not that of this node
	Now        time.Time
	CertExpiry time.Duration
	State      State
	InUseBytes int64 // of the member's database
	Data       Data
	Holding    peerports.Holding
	IsHeld     bool // etcd is kept from starting, as by "node stop"
	WasStopped bool // by "node stop", and not by a manifest that was moved
	Backups    Backups
	Drift      Drift
	HasPeers   bool             // the check has found other members
	HasQuorum  bool             // a linearizable read has succeeded
	Member     cluster.Member   // of this node, as the check has seen it
	Others     []cluster.Member // the rest of the member list

	CAFile               string // the CA that this run trusts for the certificates of the servers
	ShowsNodeCertificate bool   // the caller logs in only with the certificate that was found on the node

	Presented  []Certificate // by the servers and the caller; they are judged already
	Rejections Rejections
}

// Data is the data directory of a stopped member. In the zero value, nothing is known.
type Data struct {
	IsEmpty        bool   // the member has stored nothing
	Version        string // the oldest etcd that can open it, such as 3.6
	Damage, Repair string // a fault, and its next step
	Rescue         string // the part of Repair that needs no quorum
	// MayLackOnlyRoom means that a full disk explains the damage, so etcd may still start.
	MayLackOnlyRoom bool
}

// Facts is the evidence on a node.
type Facts struct {
	Known
	lacksRoot        bool
	isStopped        bool   // nothing listens at the member's client URL
	manifest         string // the text of etcd's manifest, if the kubelet sees one
	isKubeletStopped bool
	failure          failure
	wasEmptiedSince  bool // the data was removed after the failure
	ending           ending
	handshakes       failedHandshakes
	disks            []disk
	oldData          oldData
	hidden           *problem.Problem // etcd has another database open than that of its data directory
	seesData         bool             // the data directory without a WAL is that of the host, and not an empty one of a container
	denied           []string         // files that etcd's user cannot open

	certificates   []certificateFile
	apiFault       string // why etcd cannot accept the certificate of the API server
	isAPIListening bool
	isAPIAstray    bool // nothing listens at the endpoints of the API server

	leaves              []leaf
	trust               trust
	move                move
	outdatedControllers []distro.Service

	apiCrash         apiCrash // of an API server that should run
	lockout          *Lockout
	clientCAKey      string // the key of the CA of etcd's clients, or ""
	stoppedOverrides []string
}

// Gather reads the facts of the node whose files are below root.
func Gather(ctx context.Context, root machine.Root, known Known) Facts {
	f, n := Facts{Known: known, lacksRoot: os.Geteuid() > 0}, known.Node
	f.certificates, f.apiFault = readCertificates(root, known), apiFault(ctx, root, n)
	f.leaves, f.clientCAKey = readLeaves(root, n), keyBeside(root, n.EtcdFlags["trusted-ca-file"])
	f.trust = f.readTrust(root)
	if known.State == NotAsked {
		return f
	}
	f.move = f.findMove(ctx, root)
	printed, filed := readRuns(ctx, root, known), etcdlog.FileRuns(root, n)
	f.isStopped = known.State == Silent && refuses(ctx, etcd.HostPort(n.LocalURL)) && len(n.PIDs(root, n.Etcd)) == 0
	inFile := lastFailure(filed)
	inFile.isPast = inFile.isPast || !f.isStopped // above the level info, the file does not show a start
	f.failure = lastFailure(printed).withFile(inFile)
	f.wasEmptiedSince = known.wasEmptiedAfter(f.failure.time)
	f.disks = disksOf(n)
	f.denied = deniedFiles(n)
	f.oldData = spareOldData(n)
	if known.State == Answers {
		f.hidden = FindHiddenDatabase(root, n, known.Now)
		mayWork := func(url string) bool { return !isLoopback(url) || !refuses(ctx, etcd.HostPort(url)) }
		f.isAPIAstray = !slices.ContainsFunc(apiEndpoints(n), mayWork) && !refuses(ctx, etcd.HostPort(n.LocalURL))
		f.lockout = FindLockout(ctx, root, n, clientv3.WithSerializable()) // it needs no quorum
		f.stoppedOverrides = stoppedOverrides(ctx, n)
		if n.Operable() {
			f.outdatedControllers = distro.OutdatedControllers(root, known.Now)
		}
		f.seesData = known.Drift.startFaults.WAL != nil && (datadir.IsInUse(datadir.At(n.DataDir).Database()) || len(n.PIDs(root, n.Etcd)) > 0)
		f.isAPIListening = known.Drift.startFaults.Encryption != nil && !refuses(ctx, n.APIAddress)
		if shouldRun(root, n.APIServer) && refuses(ctx, n.APIAddress) {
			f.apiCrash = readAPICrash(ctx, root, n.APIServer)
		}
		return f
	}
	f.readEnding(ctx, root, printed)
	f.handshakes = failedHandshakesIn(printed, known.Now)
	if filed != nil {
		f.handshakes = failedHandshakesIn(filed, known.Now)
	}
	if n.Etcd.Manager == distro.Kubelet {
		text, _ := readEnd(root, n.Etcd.Manifest()) // it is elsewhere after a stop
		f.manifest, f.isKubeletStopped = string(text), isKubeletInactive(ctx, root)
	}
	return f
}

// submatch returns what the only group of a pattern matches in a text, or "".
func submatch(pattern, text string) string {
	if found := regexp.MustCompile(pattern).FindStringSubmatch(text); found != nil {
		return found[1]
	}
	return ""
}

// apiEndpoints returns where the API server looks for etcd. If that is unknown, the only item is "".
func apiEndpoints(n distro.Node) []string { return strings.Split(n.APIFlags["etcd-servers"], ",") }

func isLoopback(url string) bool {
	host, _, err := net.SplitHostPort(etcd.HostPort(url))
	return err == nil && strings.HasPrefix(url, "http") && etcd.IsLoopback(host)
}

// refuses reports whether nothing listens at an address of this node.
func refuses(ctx context.Context, address string) bool {
	conn, err := (&net.Dialer{Timeout: time.Second}).DialContext(ctx, "tcp", address)
	if err == nil {
		_ = conn.Close() // nothing was sent
	}
	return errors.Is(err, syscall.ECONNREFUSED)
}

const maxFileBytes = 1 << 20

func readEnd(root fs.FS, name string) ([]byte, error) {
	return regular.ReadEnd(root, name, maxFileBytes)
}

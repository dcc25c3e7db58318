package rescue_test

import (
	"crypto/sha256"
	"encoding/gob"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
	"unique"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/protobuf/proto"

	"github.com/etcdkit/etcdkit/test/support/porttest"
)

var filmsIn = flag.String("rescue.films", "", "directory in which TestLongAccidents records its clusters, and what each start of etcd "+
	"has left; later runs use these recordings with any seed, and so repeat an accident exactly")

// recording is a series or an image in a file. Each block is stored once.
type recording struct {
	Blocks []string
	Films  map[string]recordedFilm
	Image  recordedImage

	numbers map[unique.Handle[string]]int // while it is written
	handles []unique.Handle[string]       // while it is read
}

type recordedFilm struct {
	Members  int
	Peers    []string
	Frames   []recordedFrame
	Stills   map[string]recordedFrame
	Ledger   []recordedEvent
	Entries  map[int64]uint64
	LeaseLog []leaseSet
	Saved    []savedBackup
}

type recordedEvent struct {
	Type     mvccpb.Event_EventType
	KeyValue []byte
}

type recordedFrame struct {
	Revision int64
	Images   []recordedImage
	Saved    int
}

type recordedImage map[string]recordedFile

type recordedFile struct {
	Size   int64
	Blocks []int
}

// recorded reads a recording from the folder of -rescue.films. If it is missing, record fills it first.
func recorded(t *testing.T, name string, record func(*recording)) *recording {
	path, r := filepath.Join(*filmsIn, name+".gob"), &recording{numbers: map[unique.Handle[string]]int{}}
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		record(r)
		check(t, os.MkdirAll(*filmsIn, 0o700))
		f := must(os.CreateTemp(*filmsIn, "unfinished"))(t)
		check(t, errors.Join(gob.NewEncoder(f).Encode(r), f.Close()))
		check(t, os.Rename(f.Name(), path))
	}
	f := must(os.Open(path))(t)
	defer f.Close()
	r = new(recording)
	check(t, gob.NewDecoder(f).Decode(r))
	for _, block := range r.Blocks {
		r.handles = append(r.handles, unique.Make(block))
	}
	return r
}

// seriesOf films a cluster, unless it is recorded.
func seriesOf(t *testing.T, k kind) series {
	if *filmsIn == "" {
		return newSeries(t, k, *firstSeed)
	}
	r := recorded(t, strings.ReplaceAll(k.name, " ", "-"), func(r *recording) {
		r.Films = map[string]recordedFilm{}
		for name, f := range newSeries(t, k, *firstSeed) {
			r.Films[name] = r.addFilm(t, f)
		}
	})
	s := series{}
	for name, f := range r.Films {
		s[name] = r.film(t, k, f)
	}
	return s
}

func (r *recording) addFilm(t *testing.T, f *film) recordedFilm {
	stored := recordedFilm{Members: f.members, Peers: f.peers, Stills: map[string]recordedFrame{}, Entries: f.entries, LeaseLog: f.leaseLog, Saved: f.saved}
	for _, each := range f.frames {
		stored.Frames = append(stored.Frames, r.addFrame(each))
	}
	for name, each := range f.stills {
		stored.Stills[name] = r.addFrame(each)
	}
	for _, e := range f.ledger {
		stored.Ledger = append(stored.Ledger, recordedEvent{e.Type, must(proto.Marshal(e.Kv))(t)})
	}
	return stored
}

func (r *recording) film(t *testing.T, k kind, stored recordedFilm) *film {
	k.members = stored.Members
	f := &film{cluster: &cluster{kind: k, t: t, peers: stored.Peers}, stills: map[string]frame{}, entries: stored.Entries, leaseLog: stored.LeaseLog, saved: stored.Saved}
	for _, each := range stored.Frames {
		f.frames = append(f.frames, r.frame(each))
	}
	for name, each := range stored.Stills {
		f.stills[name] = r.frame(each)
	}
	for _, each := range stored.Ledger {
		e := &clientv3.Event{Type: each.Type, Kv: new(mvccpb.KeyValue)}
		check(t, proto.Unmarshal(each.KeyValue, e.Kv))
		f.ledger = append(f.ledger, e)
	}
	return f
}

func (r *recording) addFrame(f frame) recordedFrame {
	stored := recordedFrame{Revision: f.revision, Saved: f.saved}
	for _, m := range f.images {
		stored.Images = append(stored.Images, r.addImage(m))
	}
	return stored
}

func (r *recording) frame(stored recordedFrame) frame {
	f := frame{revision: stored.Revision, saved: stored.Saved}
	for _, m := range stored.Images {
		f.images = append(f.images, r.image(m))
	}
	return f
}

func (r *recording) addImage(m image) recordedImage {
	stored := recordedImage{}
	for name, b := range m {
		file := recordedFile{Size: b.size}
		for _, block := range b.all {
			if _, isKnown := r.numbers[block]; !isKnown {
				r.numbers[block] = len(r.Blocks)
				r.Blocks = append(r.Blocks, block.Value())
			}
			file.Blocks = append(file.Blocks, r.numbers[block])
		}
		stored[name] = file
	}
	return stored
}

func (r *recording) image(stored recordedImage) image {
	m := image{}
	for name, file := range stored {
		b := blocks{size: file.Size}
		for _, number := range file.Blocks {
			b.all = append(b.all, r.handles[number])
		}
		m[name] = b
	}
	return m
}

// afterStart returns what etcd leaves of a directory. That depends on timing, so it is recorded too.
func (f *film) afterStart(t *testing.T, member int, m image) image {
	start := func() image {
		dir := m.write(t, t.TempDir())
		f.tryToStart(t, member, dir, 5*time.Second)
		return imageOf(t, dir)
	}
	if *filmsIn == "" {
		return start()
	}
	sum := sha256.New()
	for _, name := range slices.Sorted(maps.Keys(m)) {
		fmt.Fprintln(sum, name, m[name].size)
		sum.Write(m[name].trimmed().bytes())
	}
	r := recorded(t, fmt.Sprintf("start-%x", sum.Sum(nil)[:8]), func(r *recording) { r.Image = r.addImage(start()) })
	return r.image(r.Image)
}

// tryToStart runs etcd until it fails, has applied its WAL, or reaches the time limit. Any moment of its end is a possible accident.
func (f *film) tryToStart(t *testing.T, member int, dataDir string, limit time.Duration) {
	const pause = 50 * time.Millisecond
	flags := append(f.memberFlags(member), "--data-dir", dataDir, "--backend-batch-interval", "5ms", "--heartbeat-interval", "10", "--election-timeout", "50")
	for other, url := range f.peers {
		if other != member {
			defer standIn(t, url).Close()
		}
	}
	p := startEtcd(t, f.etcd, t.TempDir(), porttest.Reserve(t), "http://"+porttest.Reserve(t), flags)
	defer p.Kill()
	hasRun := regexp.MustCompile(`starting a new election|became leader`)
	for rounds := int(limit / pause); rounds > 0; rounds-- {
		select {
		case <-p.Done():
			return
		case <-time.After(pause):
		}
		if hasRun.MatchString(p.Log()) {
			rounds = min(rounds, 3)
		}
	}
}

// standIn takes the address of a peer that is down, and hangs up on each caller. The ports of a recorded film are no
// longer reserved, so a member could otherwise call the server of another test.
func standIn(t *testing.T, url string) net.Listener {
	for deadline := time.Now().Add(5 * time.Minute); ; time.Sleep(100 * time.Millisecond) {
		l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", strings.TrimPrefix(url, "http://"))
		if err == nil {
			go func() {
				for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
					_ = conn.Close()
				}
			}()
			return l
		}
		if time.Now().After(deadline) {
			t.Fatalf("another program keeps the port of a recorded member: %v", err)
		}
	}
}

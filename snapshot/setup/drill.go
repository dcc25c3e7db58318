package setup

import (
	"context"
	"fmt"

	"github.com/etcdkit/etcdkit/internal/files/freespace"
	"github.com/etcdkit/etcdkit/internal/machine"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// Room is where a drill runs.
type Room struct {
	Machine    machine.Root
	Scratch    string // the directory for its files
	IsInMemory bool   // that directory is a tmpfs
}

// AffordableLevel returns how far a database of this size can be verified without starving the etcd of this node.
func (p *Plan) AffordableLevel(ctx context.Context, size int64, room Room) repository.Level {
	const spare = 256 << 20
	// A drill writes two copies and a WAL. Its server reads one of them, and builds an index that can be as large.
	shortage := room.shortage(ctx, 2*size+spare, 2*size+spare)
	if shortage == "" {
		return repository.LevelRestored
	}
	// Decoding needs little memory, and a copy only if the stream leaves a doubt.
	if room.shortage(ctx, spare/2, size+spare/2) == "" {
		p.AddUnproven("that etcd starts from the backup, because " + shortage)
		return repository.LevelDecoded
	}
	p.AddUnproven("that the backup can be decrypted and that etcd starts from it, because " + shortage)
	return repository.LevelStored
}

// shortage says which of these amounts of memory and of temporary files is lacking, or returns "".
func (r Room) shortage(ctx context.Context, memory, files int64) string {
	if free, lacks := freespace.Lacks(r.Scratch, files); lacks {
		return fmt.Sprintf("a drill needs %s in %s, which has %s free (TMPDIR selects another directory)", output.Bytes(files), r.Scratch, output.Bytes(free))
	}
	if freespace.Keep(ctx, r.Scratch, files) != nil {
		return fmt.Sprintf("a drill needs %s in %s, which would leave too little for the etcd on that disk (TMPDIR selects another directory)", output.Bytes(files), r.Scratch)
	}
	if r.IsInMemory {
		memory += files
	}
	if available, isKnown := machine.AvailableMemory(r.Machine); isKnown && available < memory {
		return fmt.Sprintf("a drill may need %s of memory, and only %s is available", output.Bytes(memory), output.Bytes(available))
	}
	return ""
}

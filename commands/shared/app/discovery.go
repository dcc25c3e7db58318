package app

// discovery is the note that says which etcd was found on this node. It appears at most once in a run:
//
//   - before an error,
//   - before a plan, and before a question that confirms a change of the cluster,
//   - with --write-out wide or --debug.
//
// Any other run omits it, because it is the same for every command on a node.
type discovery struct {
	note            string // "" unless discovery has selected the endpoint
	isWanted, isOut bool
}

// NoteDiscovery prints which etcd was found on this node, now or as soon as it is found. A command
// calls it if it shows a plan even without --dry-run.
func (a *App) NoteDiscovery() {
	a.discovery.isWanted = true
	a.discovered("")
}

// ShareDiscovery makes a, which does a part of the work of outer, leave the note to the rules of that run.
func (a *App) ShareDiscovery(outer *App) { a.discovery = outer.discovery }

// discovered keeps the first note, and prints it if it is wanted.
func (a *App) discovered(note string) {
	d := a.discovery
	if d.note == "" {
		d.note = note
	}
	if d.isWanted && d.note != "" && !d.isOut {
		d.isOut = true
		a.Note("%s", d.note)
	}
}

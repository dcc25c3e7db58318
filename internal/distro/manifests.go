package distro

import (
	"io/fs"
	"path"
	"strings"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// kubernetesFolder has the folder of the manifests. Only root can write to it.
const kubernetesFolder = "/etc/kubernetes"

// podFiles returns where the manifest of a static pod can be. The first file that exists is the one.
func (h *host) podFiles(program string) []string {
	s := Service{Program: program}
	files := []string{s.Manifest(), s.StoppedManifest()}
	if moved := h.movedManifest(s); moved != "" {
		files = append(files, moved)
	}
	return files
}

// MovedManifest returns the manifest of a static pod that somebody has stopped by hand, or "".
func (s Service) MovedManifest(root fs.FS) string { return (&host{root: root}).movedManifest(s) }

// movedManifest accepts only a file in or directly below /etc/kubernetes, and only if no other file can be meant:
// the kubelet would run it as root, and an old copy can have an older etcd or other addresses.
func (h *host) movedManifest(s Service) string {
	found := h.strayManifests(s)
	if len(found) != 1 || !strings.HasPrefix(found[0], kubernetesFolder+"/") {
		return ""
	}
	return found[0]
}

// strayManifests returns the files that may be the manifest of a pod, if that is missing. Most guides stop a pod by
// moving its manifest to one of these places.
func (h *host) strayManifests(s Service) (found []string) {
	if !h.exists(kubernetesFolder) || h.hasManifest(s) {
		return nil
	}
	for _, folder := range []string{kubernetesFolder, kubernetesFolder + "/*", "/root", "/root/*", "/home/*", "/tmp"} {
		for _, file := range h.glob(folder + "/" + s.Program + ".yaml") {
			raw, _ := h.read(file) // an unreadable file is no manifest
			if flags, _, err := parsePod(raw, s.Program); err == nil && !h.isLeftover(s, flags) {
				found = append(found, file)
			}
		}
	}
	return found
}

func (h *host) hasManifest(s Service) bool {
	return h.exists(s.Manifest()) || h.exists(s.StoppedManifest())
}

// isLeftover reports whether the program of a manifest with these flags has since moved to a unit or to other machines.
func (h *host) isLeftover(s Service, flags Settings) bool {
	u := h.readUnit(s.Program)
	if s.Program != programEtcd {
		return u.command != nil
	}
	api, _ := h.firstSettings(h.podFiles(programAPIServer), programAPIServer) // find reports the error
	servers := api.list("etcd-servers")
	isUnused := servers != nil && !flags.listensAt(servers)
	return isUnused || h.etcdOf(u).clientURLs() != nil
}

// MovedManifests returns a warning for each manifest of the control plane that somebody has moved away.
func (n Node) MovedManifests(root fs.FS) (warnings []string) {
	h := &host{root: root}
	for _, s := range []Service{n.Etcd, n.APIServer} {
		if file := h.movedManifest(s); s.Manager == Kubelet && file != "" {
			warnings = append(warnings, "the manifest of "+s.Program+" was moved away; this command takes it from "+file)
		}
	}
	for _, program := range []string{programAPIServer, "kube-controller-manager", "kube-scheduler"} {
		files := h.strayManifests(Service{Program: program})
		if len(files) == 0 || (program == programAPIServer && n.APIServer.Manager == Kubelet) {
			continue
		}
		warnings = append(warnings, "the manifest of "+program+" was moved away, and this command does not start it; "+
			hint.Steps{moveBack(program, files, manifests)}.String())
	}
	return warnings
}

// MovedAPIServer returns the step that puts back the manifest of the API server, if somebody has moved that away.
func (n Node) MovedAPIServer(root fs.FS) hint.Steps {
	api := Service{Program: programAPIServer}
	files := (&host{root: root}).strayManifests(api)
	hasPods := n.Etcd.Manager == Kubelet || n.APIServer.Manager == Kubelet
	if files == nil || !hasPods || api.Copies(root) != nil { // the kubelet also runs a file with another name
		return nil
	}
	return hint.Steps{moveBack(programAPIServer, files, manifests)}
}

// moveBack returns the step that moves the manifest of a program into a folder. It may be one of files.
func moveBack(program string, files []string, folder string) hint.Step {
	why, file := "check that this is the current manifest, and move it", "FILE"
	switch len(files) {
	case 0:
		why = "find the manifest of " + program + ", and move it"
	case 1:
		file = files[0]
	default:
		why = "move the current one of " + strings.Join(files, ", ")
	}
	return hint.Step{Why: why, Command: hint.ShellLine("mkdir", "-p", folder) + " && " + hint.ShellLine("mv", file, path.Join(folder, program+".yaml"))}
}

// LacksManifest reports whether etcd is a static pod whose manifest must be found first; Obstacle.Next says how.
func (n Node) LacksManifest() bool { return n.Obstacle.Why != "" && n.EtcdFlags[keyUnmapped] == "" }

// missingManifest returns the obstacle of a node whose etcd is usually a static pod, and has no manifest.
func (h *host) missingManifest(d description, n Node) Obstacle {
	files := h.strayManifests(Service{Program: programEtcd})
	if len(files) == 0 && !h.exists(manifests) {
		return Obstacle{} // nothing shows that a kubelet has run etcd here
	}
	next := hint.Steps{moveBack(programEtcd, files, StoppedManifests)}
	// The new manifest lists only this member. etcd ignores that list if it has a WAL, and else starts an empty cluster.
	if segments, _ := fs.Glob(h.root, inRoot(path.Join(n.DataDir, "member/wal/*.wal"))); files == nil && segments != nil && d.writeManifest != "" {
		next = append(next, hint.Step{
			If: ManifestIsLost, Why: "write it again, without your own changes; add the --config with which the node was installed, if it had one", Command: d.writeManifest,
		})
	}
	return Obstacle{"the manifest of etcd is neither in " + manifests + " nor in " + StoppedManifests, next}
}

// Package changelog stores every change to the keys of a cluster in a log beside the
// backups, so that any revision after a backup can be restored.
//
// The log consists of segments, which never change. For each segment, a repository
// contains:
//
//	<cluster id>/log/<first revision>-<last revision>-<tag>-<run>.log[.zst][.age]  the changes
//	<cluster id>/log/<first revision>-<last revision>-<tag>-<run>.json             the Manifest, written last
//
// Revisions have 19 digits, so names are sorted by revision. The tag is a hash of the
// lineage, so a listing shows which segments belong together. A segment exists if its
// manifest exists. The manifest is not encrypted and reveals no data: everything
// except restoring works without an identity.
//
// The page docs/dev/log-format.md describes the content of a segment, and the packs into
// which segments are merged.
package changelog

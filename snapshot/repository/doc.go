// Package repository reads the backups in a directory, an S3 bucket or a container of Azure Blob Storage.
//
// A repository contains for each backup:
//
//	<cluster id>/<time>-<member id>-<run>.db[.zst][.age]      the snapshot, as etcd sent it
//	<cluster id>/<time>-<member id>-<run>.files.tar.zst.age   the Files that were saved with it, if any
//	<cluster id>/<time>-<member id>-<run>.json                the Manifest, written last
//	<cluster id>/<time>-<member id>-<run>.verify-<time>-<result>-<level>.json  one file per Verification
//	<cluster id>/<time>-<member id>-<run>.seen.json           a run that found the cluster unchanged
//
// A backup exists if its manifest exists.
package repository

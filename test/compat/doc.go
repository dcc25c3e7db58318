// Package compat checks that etcdkit keeps its two promises: programs that follow the docs of the
// newest release keep working, and what any release has stored still opens. "make compat" runs its
// tests, which have the build tag compat. The promise for Go programs is in the files example_test.go.
//
// Each release has a folder in testdata/releases with what it has stored, so the check needs no git history:
//
//   - config.yaml has every key of the configuration file. It is written by hand.
//   - stored.tar.gz has repositories that the release wrote, their keys, and the data directory of their cluster.
//   - machine.tar.gz has the files of a machine after "snapshot init" and an unfinished "node restore". To record or
//     to check them needs root. Releases before b58bb226 had neither command.
//   - jobs.tar.gz has a machine with cron and one with systemd, each with a jobs.yaml, the state of its jobs, and their
//     cron lines or units. It needs root, too. Releases before 5feb9816 had no such file. The state includes the
//     records of "job apply" since 2d22cfcc, and those of chats and retries since 607bcea4. Since 7c3e6fbc, the
//     machines have a second cluster with its repository, a chat for all jobs, and the records of their saves. Since
//     2cedf295, one job has a cron expression.
//   - alerts.tar.gz has a repository with a destroyed value, and one whose cluster has started empty and passed its old
//     revision, since 2cedf295.
//   - encryption.json has the files and the claim of an unfinished "secrets encrypt --rotate", since b30915ef. A
//     test of node/encryption finishes it, because that package has imitated API servers.
//
// Only the newest release has these two files:
//
//   - names.txt lists commands, flags, variables, JSON fields, metrics and the variables of the role for Ansible.
//   - calls.txt has command lines with their exit codes, JSON fields and metrics.
//
// To add a release, create its folder with a config.yaml, and run "make compat-record RELEASE=TAG". Never
// edit a record. If one of its lines is no promise, add the line to testdata/exceptions.txt, with the reason.
package compat

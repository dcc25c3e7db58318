package apiserver

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"strings"
)

const (
	readyPath = "/readyz"
	// firstSecretPath makes the API server decrypt a Secret, if there is one.
	firstSecretPath = "/api/v1/secrets?limit=1"
)

// kubeconfigs returns the files whose users may read Secrets, on the nodes of kubeadm, kubespray and minikube.
// The last two do not depend on a role binding of kubeadm, which restored data can lack.
func kubeconfigs() []string {
	return []string{AdminFile, "/etc/kubernetes/super-admin.conf", "/etc/kubernetes/controller-manager.conf"}
}

// Verdict says how much is known about an API server that has shown no fault.
type Verdict struct {
	IsReady      bool
	ReadsSecrets bool
	// MayBeStarting means that it denies anonymous requests, which it does in its first seconds, or forever.
	MayBeStarting bool
	// Obstacle says why a field above could not be checked.
	Obstacle string
}

// Check returns an error if the API server at an address of this machine is not ready, or fails to read a Secret.
// It tries the users in the kubeconfig files of the machine, and asks anonymously if the API server accepts none.
func Check(ctx context.Context, address string, read func(file string) ([]byte, error)) (Verdict, error) {
	var obstacles []string
	isReady := false
	for _, file := range kubeconfigs() {
		user, err := ReadUser(file, read)
		if err != nil {
			if !isMissing(err, file) {
				obstacles = append(obstacles, err.Error())
			}
			continue
		}
		err = getLocally(ctx, address, readyPath, &user.Certificate)
		if StatusOf(err) == http.StatusUnauthorized {
			obstacles = append(obstacles, "it rejects the certificate in "+file)
			continue
		}
		if err != nil { // also 403: every user may ask, as soon as the API server has loaded its roles
			return Verdict{}, notReady(err)
		}
		isReady = true
		err = getLocally(ctx, address, firstSecretPath, &user.Certificate)
		if StatusOf(err) == http.StatusForbidden {
			obstacles = append(obstacles, "the user in "+file+" may not list Secrets")
			continue
		}
		if err != nil {
			return Verdict{}, fmt.Errorf("the API server does not read Secrets: %w", err)
		}
		return Verdict{IsReady: true, ReadsSecrets: true}, nil
	}
	verdict := Verdict{IsReady: isReady, Obstacle: strings.Join(obstacles, "; ")}
	if obstacles == nil {
		verdict.Obstacle = "this node has no " + kubeconfigs()[0]
	}
	if isReady {
		return verdict, nil
	}
	return askAnonymously(ctx, address, verdict)
}

// isMissing reports whether an error means that a file itself does not exist, and not one that it names.
func isMissing(err error, file string) bool {
	failed, ok := errors.AsType[*fs.PathError](err)
	return ok && failed.Path == file && errors.Is(err, fs.ErrNotExist)
}

func askAnonymously(ctx context.Context, address string, verdict Verdict) (Verdict, error) {
	err := getLocally(ctx, address, readyPath, &tls.Certificate{})
	switch {
	case err == nil:
		verdict.IsReady = true
	case StatusOf(err) == http.StatusForbidden:
		verdict.MayBeStarting = true
	case StatusOf(err) != http.StatusUnauthorized:
		return Verdict{}, notReady(err)
	}
	return verdict, nil
}

func notReady(err error) error { return fmt.Errorf("the API server is not ready: %w", err) }

// getLocally does not verify the server, whose certificate is not for loopback. It sends its own certificate even if
// the server names other authorities: otherwise the request would pass as an anonymous one.
func getLocally(ctx context.Context, address, path string, certificate *tls.Certificate) error {
	client := newClient(&tls.Config{
		InsecureSkipVerify:   true,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return certificate, nil },
	}, 0)
	defer client.Close()
	return client.Get(ctx, address, path, nil)
}

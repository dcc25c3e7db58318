// Command packages builds and checks .deb and .rpm packages without the programs of a distribution.
//
//	packages build PROGRAM VERSION ARCH UNIXTIME FOLDER   # writes the files of make dist
//	packages new-key SECRET             # creates an OpenPGP key for tests
//	packages public-key SECRET          # prints the public part of a key
//	packages verify PUBLIC PACKAGE...   # fails unless the key has signed each package
//	packages unpack PACKAGE FOLDER      # writes the files, and prints the fields, scripts and marks
package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/ProtonMail/go-crypto/openpgp"
	"github.com/ProtonMail/go-crypto/openpgp/armor"
	"github.com/ProtonMail/go-crypto/openpgp/packet"
	"github.com/blakesmith/ar"
	"github.com/sassoftware/go-rpmutils"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "packages:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	switch {
	case len(args) == 6 && args[0] == "build":
		return buildAll(args[1], args[2], args[3], args[4], args[5])
	case len(args) == 2 && args[0] == "new-key":
		return newKey(args[1])
	case len(args) == 2 && args[0] == "public-key":
		return printPublicKey(args[1])
	case len(args) >= 3 && args[0] == "verify":
		return verify(args[1], args[2:])
	case len(args) == 3 && args[0] == "unpack":
		if isRPM(args[1]) {
			return unpackRPM(args[1], args[2])
		}
		return unpackDeb(args[1], args[2])
	}
	return errors.New("want build PROGRAM VERSION ARCH UNIXTIME FOLDER, new-key SECRET, public-key SECRET, verify PUBLIC PACKAGE..., or unpack PACKAGE FOLDER")
}

func isRPM(path string) bool { return filepath.Ext(path) == ".rpm" }

func newKey(path string) error {
	// Old versions of rpm accept only RSA.
	key, err := openpgp.NewEntity("etcdkit test", "", "test@example.org", &packet.Config{Algorithm: packet.PubKeyAlgoRSA, RSABits: 3072})
	if err != nil {
		return err
	}
	file, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(writeArmored(file, openpgp.PrivateKeyType, func(w io.Writer) error { return key.SerializePrivate(w, nil) }), file.Close())
}

func writeArmored(to io.Writer, kind string, write func(io.Writer) error) error {
	w, err := armor.Encode(to, kind, nil)
	if err != nil {
		return err
	}
	return errors.Join(write(w), w.Close())
}

func readKeys(path string) (openpgp.EntityList, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	keys, err := openpgp.ReadArmoredKeyRing(file)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return keys, nil
}

func printPublicKey(secret string) error {
	keys, err := readKeys(secret)
	if err != nil {
		return err
	}
	return writeArmored(os.Stdout, openpgp.PublicKeyType, func(w io.Writer) error {
		for _, key := range keys {
			if err := key.Serialize(w); err != nil {
				return err
			}
		}
		return nil
	})
}

func verify(public string, packages []string) error {
	keys, err := readKeys(public)
	if err != nil {
		return err
	}
	for _, path := range packages {
		check := verifyDeb
		if isRPM(path) {
			check = verifyRPM
		}
		if err := check(path, keys); err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
		fmt.Println("good signature:", path)
	}
	return nil
}

func verifyRPM(path string, keys openpgp.EntityList) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	_, signatures, err := rpmutils.Verify(file, keys)
	if err == nil && len(signatures) == 0 {
		err = errors.New("no signature")
	}
	return err
}

// verifyDeb checks the signature in the way of debsigs: it covers the other files of the package.
func verifyDeb(path string, keys openpgp.EntityList) error {
	var signed, signature bytes.Buffer
	err := readDeb(path, func(name string, content io.Reader) error {
		into := &signed
		if strings.HasPrefix(name, "_gpg") {
			into = &signature
		}
		_, err := io.Copy(into, content)
		return err
	})
	if err != nil {
		return err
	}
	if signature.Len() == 0 {
		return errors.New("no signature")
	}
	_, err = openpgp.CheckArmoredDetachedSignature(keys, &signed, &signature, nil)
	return err
}

func readDeb(path string, each func(name string, content io.Reader) error) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	for r := ar.NewReader(file); ; {
		header, err := r.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := each(strings.TrimRight(header.Name, "/ "), r); err != nil {
			return fmt.Errorf("%s: %w", header.Name, err)
		}
	}
}

func unpackDeb(path, folder string) error {
	if err := os.MkdirAll(folder, 0o755); err != nil {
		return err
	}
	return readDeb(path, func(name string, content io.Reader) error {
		var tar *exec.Cmd
		switch name {
		case "control.tar.gz":
			tar = exec.Command("tar", "-xzO")
		case "data.tar.gz":
			tar = exec.Command("tar", "-xz", "-C", folder)
		default:
			return nil
		}
		tar.Stdin, tar.Stdout, tar.Stderr = content, os.Stdout, os.Stderr
		return tar.Run()
	})
}

func unpackRPM(path, folder string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	rpm, err := rpmutils.ReadRpm(file)
	if err != nil {
		return err
	}
	for _, tag := range []int{rpmutils.NAME, rpmutils.VERSION, rpmutils.LICENSE, rpmutils.PACKAGER, rpmutils.POSTIN, rpmutils.PREUN} {
		value, err := rpm.Header.GetString(tag)
		if err != nil {
			return err
		}
		fmt.Println(value)
	}
	recommended, err := rpm.Header.GetStrings(rpmutils.RECOMMENDNAME)
	if err != nil {
		return fmt.Errorf("recommended packages: %w", err)
	}
	fmt.Println("Recommends:", strings.Join(recommended, ", "))
	if err := rpm.ExpandPayload(folder); err != nil {
		return err
	}
	// rpm takes the permissions from the header, not from the payload.
	files, err := rpm.Header.GetFiles()
	if err != nil {
		return err
	}
	for _, f := range files {
		if f.Mode()&0o170000 != 0o100000 { // no regular file
			continue
		}
		if mark, ok := map[int]string{rpmutils.RPMFILE_LICENSE: "%license", rpmutils.RPMFILE_DOC: "%doc"}[f.Flags()]; ok {
			fmt.Println(mark, f.Name())
		}
		if err := os.Chmod(filepath.Join(folder, f.Name()), os.FileMode(f.Mode()).Perm()); err != nil {
			return err
		}
	}
	return nil
}

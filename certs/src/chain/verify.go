// Prints Go's verdict on the chain in each directory, for a server and for a client.
package main

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

func accepts(directory string, usage x509.ExtKeyUsage, host string) bool {
	files, _ := filepath.Glob(filepath.Join(directory, "*.crt"))
	options := x509.VerifyOptions{
		Roots:         x509.NewCertPool(),
		Intermediates: x509.NewCertPool(),
		KeyUsages:     []x509.ExtKeyUsage{usage},
		DNSName:       host,
		CurrentTime:   time.Now().AddDate(0, 0, 10),
	}
	var leaf *x509.Certificate
	for index, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			panic(err)
		}
		block, _ := pem.Decode(text)
		if leaf, err = x509.ParseCertificate(block.Bytes); err != nil {
			return false
		}
		if index == 0 {
			options.Roots.AddCert(leaf)
		} else if index < len(files)-1 {
			options.Intermediates.AddCert(leaf)
		}
	}
	_, err := leaf.Verify(options)
	return err == nil
}

func main() {
	for _, directory := range os.Args[2:] {
		server := accepts(directory, x509.ExtKeyUsageServerAuth, os.Args[1])
		fmt.Println(server, accepts(directory, x509.ExtKeyUsageClientAuth, ""))
	}
}

package main

import (
	"crypto/md5"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"strings"

	"gopkg.in/yaml.v3"
)

const (
	defaultPassword = "Kuboard123"
	adminConfig     = "/root/.kuboard/conf.yaml"
)

func admin(password string) []byte {
	const user = `{"kind":"KuboardAuthUser","metadata":{"cluster":"GLOBAL","name":"admin"},"spec":{"password":"%x"}}`
	return fmt.Appendf(nil, user, md5.Sum([]byte(password)))
}

func createAdmin(etcd *etcd, password string) error {
	created, err := etcd.createIfAbsent(chosenMode.adminKey(), admin(password))
	if created {
		log.Printf("etcd: created %s", chosenMode.adminKey())
	}
	return err
}

func writeAdminConfig() error {
	text := fmt.Appendf(nil, "etcd:\n  endpoints: %q\n", os.Getenv("KUBOARD_ETCD_ENDPOINTS"))
	return firstError(os.MkdirAll(filepath.Dir(adminConfig), 0o700), os.WriteFile(adminConfig, text, 0o600))
}

// resetPassword finds etcd in adminConfig and ignores the environment.
func resetPassword(arguments []string) error {
	if len(arguments) != 1 || arguments[0] != "reset-password" {
		return errors.New("usage: kuboard-admin reset-password")
	}
	var file struct{ Etcd struct{ Endpoints string } }
	file.Etcd.Endpoints = "127.0.0.1:2379"
	if text, err := os.ReadFile(adminConfig); err == nil {
		if err := yaml.Unmarshal(text, &file); err != nil {
			return err
		}
	}
	etcd, err := newEtcd(strings.Split(file.Etcd.Endpoints, ","))
	if err != nil {
		return err
	}
	if err := etcd.put(chosenMode.adminKey(), admin(defaultPassword)); err != nil {
		return err
	}
	log.Printf("the password of admin is now %s", defaultPassword)
	return nil
}

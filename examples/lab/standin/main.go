// kuboard-standin is a STAND-IN for Kuboard. It is not Kuboard and shares no code with it.
//
// Kuboard's image is closed source and not available everywhere. In the lab of kuboard-ha, this program replaces it and keeps the
// external contract of Kuboard v3, with its weaknesses. README.md in this folder lists each behaviour with its source.
package main

import (
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"strings"
)

// tag is the version of the Kuboard image that this program replaces. The build sets it.
var tag = "unknown"

// main runs the program of the image that has the name by which it was called.
func main() {
	log.SetFlags(log.LstdFlags | log.LUTC)
	log.SetPrefix("STAND-IN for Kuboard: ")
	switch filepath.Base(os.Args[0]) {
	case "rm":
		for _, path := range os.Args[1:] {
			_ = os.Remove(path)
		}
	case "kuboard-admin":
		must(resetPassword(os.Args[1:]))
	case serverName:
		must(serve())
	default:
		must(entrypoint())
	}
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// firstError replaces errors.Join, which the Go of Debian 12 does not have.
func firstError(all ...error) error {
	for _, err := range all {
		if err != nil {
			return err
		}
	}
	return nil
}

type config struct {
	endpoint      string
	etcdEndpoints []string
	questURI      string // empty: audit is disabled
	adminPassword string
	ssoSecret     bool
}

func readConfig(getenv func(string) string) (config, error) {
	or := func(name, fallback string) string {
		if value := getenv(name); value != "" {
			return value
		}
		return fallback
	}
	c := config{
		endpoint:      getenv("KUBOARD_ENDPOINT"),
		questURI:      getenv("KUBOARD_QUEST_DB_URI"),
		adminPassword: or("KUBOARD_ADMIN_DERAULT_PASSWORD", defaultPassword), // sic: Kuboard's spelling
		ssoSecret:     getenv("KUBOARD_SSO_CLIENT_SECRET") != "",
	}
	if !isKnownMode {
		return c, fmt.Errorf("STANDIN_MODE=%s is unknown; the stand-in's README.md lists the modes", getenv("STANDIN_MODE"))
	}
	if login := or("KUBOARD_LOGIN_TYPE", "default"); login != "default" && getenv("KUBOARD_ROOT_USER") == "" {
		return c, fmt.Errorf("KUBOARD_LOGIN_TYPE=%s needs KUBOARD_ROOT_USER", login)
	}
	for _, endpoint := range strings.Split(or("KUBOARD_ETCD_ENDPOINTS", "127.0.0.1:2379"), ",") {
		if endpoint = strings.TrimSpace(endpoint); endpoint != "" {
			c.etcdEndpoints = append(c.etcdEndpoints, endpoint)
		}
	}
	if getenv("KUBOARD_DISABLE_AUDIT") == "true" {
		c.questURI = ""
	} else if c.questURI == "" {
		return c, errors.New("KUBOARD_QUEST_DB_URI is not set, and the stand-in has no built-in QuestDB; set it or KUBOARD_DISABLE_AUDIT=true")
	}
	return c, nil
}

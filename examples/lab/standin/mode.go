package main

import (
	"fmt"
	"net/http"
	"os"
	"time"
)

const (
	versionPath = "/kuboard-resources/version.json"
	healthPath  = "/sso/healthz"
	loginPath   = "/sso/auth"
)

// mode says which beliefs about Kuboard's image are false. The zero value keeps all of them.
type mode struct {
	statuses     map[string]int // these paths answer with this status and an HTML page
	needsHost    bool
	otherKey     bool
	otherTable   bool
	noTable      bool
	start        time.Duration
	writesConfig bool
	noHTTPS      bool
}

var modes = map[string]mode{
	"":                  {},
	"only-manual":       {statuses: map[string]int{versionPath: 404, healthPath: 404, loginPath: 404}, needsHost: true, otherKey: true, noTable: true},
	"version-redirects": {statuses: map[string]int{versionPath: 303}},
	"all-html":          {statuses: map[string]int{versionPath: 200, healthPath: 200, loginPath: 200}},
	"health-fails":      {statuses: map[string]int{healthPath: 500}},
	"login-page":        {statuses: map[string]int{healthPath: 404, loginPath: 200}},
	"other-key":         {otherKey: true},
	"other-table":       {statuses: map[string]int{healthPath: 404}, otherTable: true},
	"slow-start":        {start: 240 * time.Second},
	"no-login":          {statuses: map[string]int{loginPath: 400}},
	"no-https":          {noHTTPS: true},
	"writes-config":     {writesConfig: true},
}

var chosenMode, isKnownMode = modes[os.Getenv("STANDIN_MODE")]

func (m mode) adminKey() string {
	if m.otherKey {
		return "/accounts/admin"
	}
	return "/kind/KuboardAuthUser/cluster/GLOBAL/admin"
}

func (m mode) auditTable() string {
	if m.otherTable {
		return "user_actions"
	}
	return "audit_events"
}

func (m mode) wrap(site http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		status := m.statuses[r.URL.Path]
		if m.needsHost && r.Host == "" {
			status = http.StatusInternalServerError
		}
		if m.noHTTPS && r.URL.Path == loginPath && r.Header.Get("X-Forwarded-Proto") == "https" {
			status = http.StatusBadRequest
		}

		switch status {
		case 0:
			site.ServeHTTP(w, r)
		case http.StatusSeeOther:
			http.Redirect(w, r, "/", status)
		default:
			w.Header().Set("Content-Type", "text/html; charset=utf-8")
			w.WriteHeader(status)
			fmt.Fprintf(w, page, tag, "")
		}
	})
}

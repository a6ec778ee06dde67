package main

import (
	"bytes"
	"fmt"
	"net/http"
)

const (
	formPath   = "/sso/auth/default"
	userCookie = "STANDIN_USER"
)

// serveForm lets a browser finish a login. The cookie only names the user on the start page, and protects nothing.
func serveForm(etcd *etcd) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPost {
			w.Header().Set("Content-Type", "text/html; charset=utf-8")
			fmt.Fprint(w, form)
			return
		}

		stored, err := etcd.get(chosenMode.adminKey())
		if err != nil || !bytes.Equal(stored, admin(r.FormValue("password"))) {
			http.Error(w, "STAND-IN for Kuboard: the password was not accepted", http.StatusUnauthorized)
			return
		}
		http.SetCookie(w, &http.Cookie{Name: userCookie, Value: "admin", Path: "/", HttpOnly: true})
		http.Redirect(w, r, "/", http.StatusSeeOther)
	}
}

func userOf(r *http.Request) string {
	if cookie, err := r.Cookie(userCookie); err == nil {
		return cookie.Value
	}
	return "nobody"
}

const form = `<!doctype html>
<meta charset="utf-8">
<title>STAND-IN for Kuboard</title>
<form method="post">
<label>Password of admin <input id="password" name="password" type="password"></label>
<button id="submit">Log in</button>
</form>
`

// A net/http server without signal handling. sites.ts describes what it does.
package main

import (
	"io"
	"log"
	"net/http"
	"os"
	"time"
)

func appendLine(name, line string) {
	file, err := os.OpenFile(name, os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		log.Fatal(err)
	}
	defer file.Close()
	if _, err := file.WriteString(line + "\n"); err != nil {
		log.Fatal(err)
	}
}

func main() {
	content, err := os.ReadFile("version")
	if err != nil {
		log.Fatal(err)
	}
	version := string(content)
	host, _ := os.Readlink("/proc/self/ns/net")
	appendLine("starts", version+" "+host)
	if version == "broken" {
		log.Fatal("cannot start")
	}
	http.HandleFunc("/up", func(http.ResponseWriter, *http.Request) {})
	http.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			id, _ := io.ReadAll(r.Body)
			appendLine("ledger", string(id))
		} else if version == "dies" {
			time.AfterFunc(200*time.Millisecond, func() { log.Fatal("out of luck") })
		}
		time.Sleep(20 * time.Millisecond)
		io.WriteString(w, version)
	})
	log.Fatal(http.ListenAndServe("127.0.0.1:"+os.Getenv("PORT"), nil))
}

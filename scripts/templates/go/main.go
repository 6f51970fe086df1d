// One binary holds both programs of services.json.
package main

import (
	"log"
	"os"
)

func main() {
	programs := map[string]func() error{"greeter": runGreeter, "mailer": runMailer}
	if len(os.Args) != 2 || programs[os.Args[1]] == nil {
		log.Fatal("usage: app greeter|mailer")
	}
	if err := programs[os.Args[1]](); err != nil {
		log.Fatal(err)
	}
}

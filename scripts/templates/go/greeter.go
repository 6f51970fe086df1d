package main

import (
	"context"
	"encoding/json"

	"muster"
)

type user struct {
	Name string `json:"name"`
}

// runGreeter is a service. Muster starts it, and passes it the calls to "greet".
func runGreeter() error {
	return muster.Serve(map[string]muster.Handler{"greet": greet})
}

func greet(_ context.Context, body json.RawMessage) (any, error) {
	var who user
	if err := json.Unmarshal(body, &who); err != nil || who.Name == "" {
		return nil, &muster.Error{Code: "BAD_REQUEST", Message: "A name is required"}
	}
	return "Hello " + who.Name, nil
}

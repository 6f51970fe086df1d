module muster

go 1.18

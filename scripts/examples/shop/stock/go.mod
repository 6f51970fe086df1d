module stock

go 1.18

require (
	github.com/go-sql-driver/mysql v1.5.0
	muster v0.0.0
)

replace muster => ../../../clients/go

// Debian's package. Elsewhere, delete this line and run "go mod tidy".
replace github.com/go-sql-driver/mysql => /usr/share/gocode/src/github.com/go-sql-driver/mysql

module app

go 1.18

require muster v0.0.0

replace muster => ../../clients/go

module cases

go 1.18

require muster v0.0.0

replace muster => ../../../../scripts/clients/go

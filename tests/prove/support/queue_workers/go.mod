module worker

go 1.18

require muster v0.8.0

replace muster => ../../../../scripts/clients/go

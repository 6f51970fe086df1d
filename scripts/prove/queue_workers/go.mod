module worker

go 1.18

require muster v0.2.0

replace muster => ../../clients/go

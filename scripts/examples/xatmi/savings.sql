create table savings (customer text primary key, balance bigint not null);
insert into savings values ('ada', 0);

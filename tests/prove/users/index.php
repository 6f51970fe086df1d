<?php
// Keeps each note both in PostgreSQL and in a file. Other paths show who owns the volume's files.
chdir("/var/www/html");
if ($_SERVER["REQUEST_URI"] !== "/notes") {
  foreach (["index.php", "data", "shared", "shared/secret"] as $path) {
    printf("%s %d:%d %o\n", $path, fileowner($path), filegroup($path), fileperms($path) & 07777);
  }
  exit("php as " . posix_geteuid());
}

$db = new PDO("pgsql:host=" . getenv("DB_HOST"), "postgres", getenv("DB_PASSWORD"));
$db->exec("CREATE TABLE IF NOT EXISTS notes (note text PRIMARY KEY)");
if ($_SERVER["REQUEST_METHOD"] === "POST") {
  $note = basename(file_get_contents("php://input"));
  umask(0077);
  file_put_contents("data/$note", $note);
  $db->prepare("INSERT INTO notes VALUES (?) ON CONFLICT DO NOTHING")->execute([$note]);
}
$notes = $db->query("SELECT note FROM notes")->fetchAll(PDO::FETCH_COLUMN);
echo implode(" ", array_filter($notes, fn($note) => @file_get_contents("data/$note") === $note));

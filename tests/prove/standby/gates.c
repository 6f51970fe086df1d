/*
 * The gates of `gates.ts` inside the program of the rounds, which preloads this library. It follows
 * the node's calls on the program's standard input, and holds the program at its calls of libc.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#define BIN "/usr/local/bin/"
/* Longer than the time between two writes of the application, so that no pass is one moment. */
#define SLOW_PASS_MICROSECONDS 150000

enum call { OTHER, PASS, PAUSED_PASS, HOLDER_SYNC, TAKE, COMMIT, REPLAY };

static const char *const FRAMES[] = {
    [PASS] = "{\"method\":\"pass\",\"args\":[false]}",
    [PAUSED_PASS] = "{\"method\":\"pass\",\"args\":[true]}",
    [HOLDER_SYNC] = "{\"method\":\"sync\",",
    [TAKE] = "{\"method\":\"take\",",
    [COMMIT] = "{\"method\":\"commit\",",
    [REPLAY] = "{\"method\":\"replay\",",
};

/* The node's last call, and how many files the program has read, synced and written for it. */
static _Atomic enum call current;
static atomic_int reads, syncs, writes;

/* Waits at a gate if it is closed. Other threads that reach any gate wait too. */
static void gate(const char *path) {
  static pthread_mutex_t turn = PTHREAD_MUTEX_INITIALIZER;
  int saved = errno;
  pthread_mutex_lock(&turn);
  int fifo = open(path, O_RDONLY);
  if (fifo >= 0) {
    char byte;
    while (syscall(SYS_read, fifo, &byte, 1) < 0 && errno == EINTR) continue;
    close(fifo);
  }
  pthread_mutex_unlock(&turn);
  errno = saved;
}

static int contains(const void *bytes, ssize_t size, const char *text) {
  return size > 0 && memmem(bytes, size, text, strlen(text)) != NULL;
}

/* The program looks its functions up in libc itself. Here it finds these, and then libc's. */
void *dlopen(const char *name, int flags) {
  void *(*next)(const char *, int) = dlsym(RTLD_NEXT, "dlopen");
  return next(name != NULL && strcmp(name, "libc.so.6") == 0 ? BIN "gates.so" : name, flags);
}

ssize_t read(int fd, void *into, size_t size) {
  ssize_t result = syscall(SYS_read, fd, into, size);
  for (enum call call = PASS; call <= REPLAY; call++) {
    if (!contains(into, result, FRAMES[call])) continue;
    current = call;
    reads = syncs = writes = 0;
  }
  return result;
}

ssize_t write(int fd, const void *bytes, size_t size) {
  if (current == COMMIT && contains(bytes, size, "{\"op\":\"reply\",\"value\":true}")) {
    gate(BIN "commit.gate");
  }
  return syscall(SYS_write, fd, bytes, size);
}

ssize_t pread(int fd, void *into, size_t size, off_t at) {
  int isFirst = reads++ == 0;
  if (isFirst && current == PAUSED_PASS) gate(BIN "pause.gate");
  if (isFirst && current == PASS) {
    gate(BIN "pass.gate");
    if (access(BIN "pause.gate", F_OK) == 0) usleep(SLOW_PASS_MICROSECONDS);
  }
  return syscall(SYS_pread64, fd, into, size, at);
}

ssize_t pwrite(int fd, const void *bytes, size_t size, off_t at) {
  ssize_t result = syscall(SYS_pwrite64, fd, bytes, size, at);
  if (current == TAKE) gate(BIN "send.gate");
  return result;
}

/* The patches of each file begin with this, so at the second a round is half applied. */
int ftruncate(int fd, off_t size) {
  int isSecond = ++writes == 2;
  if (isSecond && current == COMMIT) gate(BIN "apply.gate");
  if (isSecond && current == REPLAY) gate(BIN "replay.gate");
  return syscall(SYS_ftruncate, fd, size);
}

int fsync(int fd) {
  int isJournal = current == COMMIT && syncs++ == 0;
  if (current == HOLDER_SYNC) gate(BIN "save.gate");
  if (isJournal) gate(BIN "sync.gate");
  int result = syscall(SYS_fsync, fd);
  if (isJournal) gate(BIN "synced.gate");
  return result;
}

int rename(const char *from, const char *to) {
  int result = renameat(AT_FDCWD, from, AT_FDCWD, to);
  if (strcmp(from, ".journal") == 0) gate(BIN "rotate.gate");
  return result;
}

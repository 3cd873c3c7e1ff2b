// A library for LD_PRELOAD that counts the bytes of long calls of memcpy, memmove and memset.
// COPY_COUNTERS names a file of 16 bytes, which all processes share. Compile with -fno-builtin.

#include <fcntl.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

// Shorter calls mostly move Rust values.
#define COUNTED_BYTES_MIN 8192

enum counter { COPIED, FILLED, COUNTERS };

// These functions of glibc do the work without calling the ones below.
void *__memmove_chk(void *target, const void *source, size_t len, size_t capacity);
void *__memset_chk(void *target, int byte, size_t len, size_t capacity);

static atomic_ullong *counters;

__attribute__((constructor)) static void map_counters(void) {
    int file = open(getenv("COPY_COUNTERS"), O_RDWR);
    counters = mmap(NULL, COUNTERS * sizeof *counters, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    if (counters == MAP_FAILED) abort();
    close(file);
}

static void count(enum counter which, size_t len) {
    if (counters && len >= COUNTED_BYTES_MIN) counters[which] += len;
}

void *memmove(void *target, const void *source, size_t len) {
    count(COPIED, len);
    return __memmove_chk(target, source, len, len);
}

void *memcpy(void *target, const void *source, size_t len) {
    return memmove(target, source, len);
}

void *memset(void *target, int byte, size_t len) {
    count(FILLED, len);
    return __memset_chk(target, byte, len, len);
}

/* Accounts in a file that is written only through a shared mapping, so that its size and times hardly ever change.
 *
 *   mapped write FILE ACCOUNTS    creates the file, and transfers between its accounts until it is killed
 *   mapped read FILE              recovers, and prints the number of accounts, their balance and their moves
 *
 * A redo record makes each transfer atomic, so the file of any one instant has the balance 0.
 */
#define _DEFAULT_SOURCE
#include <err.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

constexpr int TRANSFERS_PER_BURST = 100;
constexpr int REST_MICROSECONDS = 2000;

struct account {
    long balance, moves;
    char filler[400];
};

struct change {
    long id, balance, moves;
};

/* It is volatile wherever it is used, which keeps the writes in their order. */
struct store {
    long count;
    bool is_committed;
    struct change redo[2];
    struct account accounts[];
};

/* A size of 0 keeps that of the file. */
static volatile struct store *map(const char *path, off_t size) {
    int file = open(path, size ? O_RDWR | O_CREAT : O_RDWR, 0600);
    if (file < 0 || (size && ftruncate(file, size) != 0)) err(1, "%s", path);
    void *store = mmap(nullptr, lseek(file, 0, SEEK_END), PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    if (store == MAP_FAILED) err(1, "%s", path);
    close(file); /* Only the mapping shows that the file is in use. */
    return store;
}

static void apply(volatile struct store *store) {
    for (int side = 0; side < 2; side++) {
        struct change change = store->redo[side];
        store->accounts[change.id].balance = change.balance;
        store->accounts[change.id].moves = change.moves;
    }
    store->is_committed = false;
}

static void transfer(volatile struct store *store) {
    long from = random() % store->count;
    long to = (from + 1 + random() % (store->count - 1)) % store->count;
    long amount = 1 + random() % 1000;
    store->redo[0] = (struct change){from, store->accounts[from].balance - amount, store->accounts[from].moves + 1};
    store->redo[1] = (struct change){to, store->accounts[to].balance + amount, store->accounts[to].moves + 1};
    store->is_committed = true;
    apply(store);
}

[[noreturn]] static void write_forever(const char *path, long count) {
    volatile struct store *store = map(path, sizeof(struct store) + count * sizeof(struct account));
    store->count = count;
    puts("loaded");
    fflush(stdout);
    while (true) {
        for (int done = 0; done < TRANSFERS_PER_BURST; done++) transfer(store);
        usleep(REST_MICROSECONDS);
    }
}

static void print_totals(const char *path) {
    volatile struct store *store = map(path, 0);
    if (store->is_committed) apply(store);
    long balance = 0;
    long moves = 0;
    for (long id = 0; id < store->count; id++) {
        balance += store->accounts[id].balance;
        moves += store->accounts[id].moves;
    }
    printf("totals %ld %ld %ld\n", store->count, balance, moves);
}

int main(int count, char **words) {
    if (count == 4 && strcmp(words[1], "write") == 0) write_forever(words[2], atol(words[3]));
    if (count != 3 || strcmp(words[1], "read") != 0) errx(2, "usage: mapped write FILE ACCOUNTS | mapped read FILE");
    print_totals(words[2]);
}

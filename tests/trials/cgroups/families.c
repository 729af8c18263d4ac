/* Prints the families of sockets that this process may open. Only AppArmor answers with EACCES. */
#include <errno.h>
#include <stdio.h>
#include <sys/socket.h>

static void try(const char *name, int family, int type) {
    if (socket(family, type, 0) >= 0 || errno != EACCES) puts(name);
}

int main(void) {
    try("inet", AF_INET, SOCK_STREAM);
    try("unix", AF_UNIX, SOCK_STREAM);
    try("alg", AF_ALG, SOCK_SEQPACKET);
    try("vsock", AF_VSOCK, SOCK_STREAM);
}

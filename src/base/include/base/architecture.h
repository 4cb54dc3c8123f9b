/* The processor that this program is built for. */
#ifndef SHOAL_BASE_ARCHITECTURE_H
#define SHOAL_BASE_ARCHITECTURE_H

/*
 * ARCHITECTURE: its name in container images and in Kubernetes.
 * ARCHITECTURE_LIBRARIES: where Debian and Ubuntu keep its libraries.
 */
#if defined(__x86_64__)
#define ARCHITECTURE           "amd64"
#define ARCHITECTURE_LIBRARIES "/usr/lib/x86_64-linux-gnu"
#elif defined(__aarch64__)
#define ARCHITECTURE           "arm64"
#define ARCHITECTURE_LIBRARIES "/usr/lib/aarch64-linux-gnu"
#else
#error "Shoal has been built for x86-64 and ARM64 only"
#endif

#endif

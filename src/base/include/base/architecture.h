/* The CPU architecture that this program is built for. */
#ifndef SHOAL_BASE_ARCHITECTURE_H
#define SHOAL_BASE_ARCHITECTURE_H

/* ARCHITECTURE is the name used by container images and Kubernetes. ARCHITECTURE_LIBRARIES is the
 * library directory on Debian and Ubuntu. */
#if defined(__x86_64__)
#define ARCHITECTURE           "amd64"
#define ARCHITECTURE_LIBRARIES "/usr/lib/x86_64-linux-gnu"
#elif defined(__aarch64__)
#define ARCHITECTURE           "arm64"
#define ARCHITECTURE_LIBRARIES "/usr/lib/aarch64-linux-gnu"
#else
#error "Shoal supports only x86-64 and ARM64"
#endif

#endif

/* The warning of a container that has had to wait because it logs too fast. */
#ifndef SHOAL_BASE_STATUS_LOG_THROTTLE_H
#define SHOAL_BASE_STATUS_LOG_THROTTLE_H

#include <stdint.h>

#define LOG_THROTTLE_REASON "LogsThrottled"
#define LOG_THROTTLE_MESSAGE                                                                       \
    "The container was slowed down, because its log output exceeded the limit. The agent's "       \
    "--log-rate sets it"

/* The sustained rate for each container. The default is ample for logs, yet cheap in CPU and disk.
 */
#define LOG_BYTES_PER_S_DEFAULT (UINT64_C(8) << 20)
#define LOG_BYTES_PER_S_MIN     (UINT64_C(1) << 20)
#define LOG_BYTES_PER_S_MAX     (UINT64_C(16) << 30)

#endif

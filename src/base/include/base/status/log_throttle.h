/* The warning of a container that has had to wait because it logs too fast. */
#ifndef SHOAL_BASE_STATUS_LOG_THROTTLE_H
#define SHOAL_BASE_STATUS_LOG_THROTTLE_H

#define LOG_THROTTLE_REASON "LogsThrottled"
#define LOG_THROTTLE_PREFIX                                                                        \
    "The container was slowed down, because its log output exceeded the limit"

/* The sustained rate for each container: ample for logs, yet cheap in CPU and disk. */
#define LOG_THROTTLE_MIB_PER_S 8

#endif

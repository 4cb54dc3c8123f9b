# shellcheck shell=bash
# Debian's Prometheus, Alertmanager and promtool. They are unpacked, because installing them would start services.

PROMETHEUS_BIN=$SHOAL_CACHE/prometheus-debian/usr/bin

prometheus_fetch() {
    [[ -x $PROMETHEUS_BIN/promtool ]] ||
        packages_unpack "$SHOAL_CACHE/prometheus-debian" prometheus prometheus-alertmanager
}

"""Each alert fires for its own fault, and for no other."""

import re

import pytest

from harness.alerts import RULES, assert_firing

pytestmark = [pytest.mark.full, pytest.mark.needs("promtool")]

# The series of each alert, when all is well and with the fault.
FAULTS = {
    "NodeDown": ('up{job="mucura",instance="b"}', "1+0", "0+0"),
    "NodeNotReady": ("mucura_node_ready_state", "1+0", "0+0"),
    "NoLeader": ("mucura_raft_leader_state", "1+0", "0+0"),
    "DataAtRisk": ("mucura_site_at_risk_stripes", "0+0", "1+0"),
    "DataUnreadable": ("mucura_site_unreadable_stripes", "0+0", "1+0"),
    "DriveOut": ("mucura_drive_online_state", "1+0", "0+0"),
    "DriveSlow": ("mucura_site_slow_drives", "0+0", "1+0"),
    "DriveHung": ("mucura_drive_hung_state", "0+0", "1+0"),
    "DrivesFill": ("mucura_drive_free_bytes", "16+0", "14+0"),
    "QuotasNearlyFull": ("mucura_site_nearly_full_quotas", "0+0", "1+0"),
    "MetadataDiskFills": ("mucura_metadata_disk_free_bytes", "11+0", "9+0"),
    "ClockWrong": ("mucura_clock_ahead_seconds", "0+0", "-5+0"),
    "CertificateInvalid": ("mucura_node_certificate_valid_state", "1+0", "0+0"),
    "S3CertificateExpires": ("mucura_s3_certificate_left_seconds", "1300000+0", "1200000+0"),
    "CertificateExpires": ("mucura_certificate_left_seconds", "1300000+0", "1200000+0"),
    "CrlsOutdated": ("mucura_grid_outdated_crls", "0+0", "1+0"),
    "IssuerDown": ("mucura_issuer_up", "1+0", "0+0"),
    "MailServerDown": ("mucura_mail_server_up", "1+0", "0+0"),
    "BackupOld": ("mucura_metadata_backup_age_seconds", "100000+0", "100000+240"),
    "BackendReadOnly": ("mucura_backend_writable", "1+0", "0+0"),
    "BackendDown": ("mucura_backend_up", "1+0", "0+0"),
    "BackendBacklog": ("mucura_backend_backlog_bytes", "5+0", "5+5"),
    "BackendLostBlobs": ("mucura_backend_lost_blobs", "0+0", "1+0"),
    "DeletionsOnHold": ("mucura_site_hold_state", "0+0", "1+0"),
    "ServerErrors": ('mucura_s3_requests_total{status="5xx"}', "0+0", "0+9"),
    "WorkFails": ("mucura_work_failures_total", "0+0", "0+9"),
    "MetadataCopyOld": ('mucura_work_completed_age_seconds{work="metadata-copies"}', "1+0", "700+0"),
    "MetadataDiffers": ("mucura_metadata_differs_state", "0+0", "1+0"),
    "ScrubOverdue": ('mucura_drive_scrub_age_seconds{drive="1"}', "99+0", "101+0"),
    "EventsLost": ("mucura_site_lost_events", "5+0", "5+1"),
    "AuditLinesLost": ("mucura_audit_lost_lines", "5+0", "5+1"),
    "SiteAway": ("mucura_site_connected_state", "1+0", "0+0"),
    "ReplicationLags": ("mucura_site_behind_seconds", "3000+0", "0+240"),
    "DeletionsHeld": ("mucura_site_held_buckets", "0+0", "1+0"),
}
SIZES = ("mucura_drive_size_bytes", "mucura_metadata_disk_size_bytes", "mucura_scrub_period_seconds")
HEALTHY = {name: values for name, values, _ in FAULTS.values()} | dict.fromkeys(SIZES, "100+0")


@pytest.mark.parametrize("alert", re.findall(r"alert: Mucura(\w+)", RULES.read_text()))
def test_an_alert_fires_for_its_fault(folder, alert):
    name, _, values = FAULTS[alert]
    assert_firing(folder, HEALTHY | {name: values}, [alert])

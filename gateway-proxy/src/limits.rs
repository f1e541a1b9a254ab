//! Every limit of the gateway, in one place, with the relations between them checked when it is
//! compiled.

use std::time::Duration;

use routes::check::REPLAY_KIB_MAX;

/// Largest configuration file that is read.
pub const CONFIG_BYTES_MAX: u64 = 1 << 20;

/// Most routes of an edge's settings file, and most services of a core's. Those of the cluster
/// come on top.
pub const ROUTES_MAX: usize = 10_000;

/// Largest file of the cluster's routes that is read.
pub const ROUTES_FILE_BYTES_MAX: u64 = 256 << 20;

/// How often routes of the cluster that could not be applied are tried again, and how often a KMS
/// that has none yet, by its version, is asked.
pub const ROUTE_RETRY_INTERVAL: Duration = Duration::from_secs(2);

/// How long new routes wait until the watch has brought their devices.
pub const ROUTE_DEVICES_TIMEOUT: Duration = Duration::from_secs(5);

/// How long new services delay other entries for the name server.
/// A later answer counts at the next try.
pub const LOOKUP_TIMEOUT: Duration = Duration::from_millis(500);

/// The report of routes waits while devices get their certificates, until none has got one for so
/// long.
pub const ROUTE_REPORT_TIMEOUT: Duration = Duration::from_secs(5);

/// Routes whose devices cannot connect yet count as pending for so long, and then as failed.
pub const ROUTE_PENDING_MAX: Duration = Duration::from_secs(60);

/// How long a check of `firewall-rules --follow` shows that rules are loaded.
pub const FIREWALL_CHECK_AGE_MAX: Duration = Duration::from_secs(10);

/// How long a new route counts as pending while that process runs and has not loaded its rules.
pub const FIREWALL_PENDING_MAX: Duration = Duration::from_secs(10);

/// How long a core still serves a replaced route after its edge has left it: a connection that was
/// accepted before may have two handshakes to make.
pub const ROUTE_HANDOVER_GRACE: Duration = Duration::from_secs(2 * HANDSHAKE_TIMEOUT.as_secs());

/// How often the host names of the settings are looked up while no flow does.
pub const NAME_REFRESH_INTERVAL: Duration = Duration::from_secs(600);

/// The same for a name whose last lookup has failed (RFC 8767 §5).
pub const NAME_RETRY_INTERVAL: Duration = Duration::from_secs(30);

/// How often devices are checked during these waits.
pub const ROUTE_CHECK_INTERVAL: Duration = Duration::from_millis(10);

/// Host names of services that are looked up at a time.
pub const LOOKUPS_MAX: usize = 64;

/// Plaintext of one full TLS record (RFC 8446 §5.1).
pub const RECORD_PLAINTEXT_BYTES: usize = 16_384;

/// Header of every tunnel frame.
pub const FRAME_HEADER_BYTES: usize = 8;

/// Payload of one DATA frame: header and payload together fill one record.
pub const DATA_BYTES_MAX: usize = RECORD_PLAINTEXT_BYTES - FRAME_HEADER_BYTES;

/// Largest body of a frame other than DATA.
pub const CONTROL_BODY_BYTES_MAX: usize = 1024;

/// Ciphertext read from a tunnel at once: the buffer under rustls.
pub const TUNNEL_READ_BYTES: usize = 64 * 1024;

/// The same for a large transfer. With the rest of an earlier record it fills a buffer of 256 KiB.
pub const BULK_READ_BYTES: usize = 239 * 1024;

/// The sizes a pump's reads grow through while its peer keeps filling them.
pub const READ_SIZES: [usize; 4] = [4 * 1024, 16 * 1024, 64 * 1024, 256 * 1024];

/// An ACK of a stream that is not over, whole.
pub const RECEIPT_BYTES: usize = FRAME_HEADER_BYTES + 8;

/// Plaintext that is sealed at once: the largest read, and an ACK behind it.
pub const PLAIN_BYTES: usize = READ_SIZES[READ_SIZES.len() - 1] + RECEIPT_BYTES;

/// What either side of an `hl7` or `dicom` flow keeps of what it sends, until that is delivered.
pub const REPLAY_KIB_DEFAULT: u16 = 1024;

/// Memory for what waits in all flows and for what they keep, where neither the settings nor the
/// kernel say how much there is.
pub const MEMORY_DEFAULT_BYTES: usize = 256 << 20;

/// The least that the settings may give them.
pub const MEMORY_MIN_BYTES: usize = 64 << 20;

/// How soon a flow that finds no memory tries again.
pub const MEMORY_RETRY_INTERVAL: Duration = Duration::from_millis(250);

/// How long the report of delivered bytes may wait for a message that it can go with.
pub const ACK_DELAY: Duration = Duration::from_secs(1);

/// How long a core holds the local connection of a flow whose tunnel was lost. An edge that is not
/// informed of the loss notices it within four [`FLOW_PING_INTERVAL`]s, and then has time for an
/// attempt.
pub const RESUME_HOLD: Duration = Duration::from_secs(15);

/// How long an edge that was short of memory forwards what a lost tunnel still holds, before it
/// requests the core to resume.
pub const RESUME_READ_MAX: Duration = Duration::from_secs(5);

/// How long an edge tries to resume a flow whose tunnel was lost. A core that has noticed nothing
/// has the flow for [`TUNNEL_USER_TIMEOUT`].
pub const RESUME_TIMEOUT: Duration = Duration::from_secs(300);

/// How long it tries where another core has answered meanwhile: a device that is reset is served
/// there at once.
pub const RESUME_TIMEOUT_WITH_ALTERNATIVE: Duration = Duration::from_secs(6);

/// Time that each try may take while the core keeps its local connection, so that one lost packet
/// does not cost all of that; [`HANDSHAKE_TIMEOUT`] later.
pub const RESUME_TRY_TIMEOUT: Duration = Duration::from_secs(3);

/// The least time between two tries; it doubles up to [`RESUME_RETRY_MAX`].
pub const RESUME_RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// The longest time between them.
pub const RESUME_RETRY_MAX: Duration = Duration::from_secs(2);

/// Calls that wait for one flow, of edges that have lost its tunnel.
pub const RESUME_COMMANDS_MAX: usize = 4;

/// How often an edge checks whether the core of a flow has sent anything, and the time it has to
/// answer.
pub const FLOW_PING_INTERVAL: Duration = Duration::from_secs(3);

/// Most of a device's stream that is held until its route's rules have decided. Messages are
/// recognised by their beginnings, and those that are read as a whole are smaller: requests for
/// associations.
pub const UNDECIDED_BYTES_MAX: usize = 64 * 1024;

/// How often the memory is wiped that flows have used, and hold no more.
pub const WIPE_INTERVAL: Duration = Duration::from_secs(1);

/// Reads and writes a flow may do before the others of its thread have their turn.
pub const POLL_STEPS_MAX: usize = 8;

/// A direction that has moved so much ends its turn earlier: a small message waits for one turn of
/// each transfer on its thread.
pub const TURN_BYTES: u64 = 128 * 1024;

/// Idle tunnels of one device.
pub const IDLE_TUNNELS_PER_DEVICE_MAX: usize = 64;

/// For so long after the process was out of file descriptors, a device keeps no more than one idle
/// tunnel on each data thread.
pub const FD_PRESSURE_TIME: Duration = Duration::from_secs(30);
/// How often a held flow checks whether descriptors are short.
pub const FD_PRESSURE_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// How long a tunnel may be idle. Only the edge closes idle tunnels.
pub const IDLE_TUNNEL_AGE_MAX: Duration = Duration::from_secs(60);

/// How often pools are swept.
pub const POOL_SWEEP_INTERVAL: Duration = Duration::from_secs(5);

/// Shortest time between two PINGs to one core, and between two on one tunnel that is on offer.
pub const PING_INTERVAL: Duration = Duration::from_secs(5);

/// Time a core may take to answer a PING.
pub const PING_TIMEOUT: Duration = Duration::from_secs(15);

/// Core gateways of one edge.
pub const CORES_MAX: usize = 16;

/// How long a core may take to answer before a flow tries the next one, too, where there is one.
/// One lost packet does not take so long.
pub const CORE_TIMEOUT: Duration = Duration::from_secs(3);

/// A core that has sent nothing for so long is probed.
pub const CORE_PROBE_INTERVAL: Duration = Duration::from_secs(30);

/// The same at an edge with a floating address, also while the core is away. Both members must
/// notice a change at about the same time, or the address moves for nothing.
pub const FLOATING_PROBE_INTERVAL: Duration = Duration::from_secs(2);

/// How long one that did not answer is left alone, within a quarter more or less; it doubles up to
/// [`CORE_RETRY_MAX`].
pub const CORE_RETRY_INTERVAL: Duration = Duration::from_secs(1);

pub const CORE_RETRY_MAX: Duration = Duration::from_secs(8);

/// Devices return to a core that is there again within this time, each at a moment of its own.
pub const CORE_RETURN_TIME: Duration = Duration::from_secs(30);

/// How long a core that has failed for a route comes after the others, unless a probe passes.
pub const CORE_REFUSAL_TIME: Duration = Duration::from_secs(30);

/// How often an edge checks which cores are to be probed.
pub const CORE_CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// A device that opened a flow within this time keeps one tunnel warm.
pub const WARM_SPARE_AGE_MAX: Duration = Duration::from_secs(600);

/// Devices that a gateway keeps the orders of; those beyond are not served.
pub const DEVICES_MAX: usize = 100_000;

/// Decisions about flows that are cached: each device with each of its services, some 200 bytes
/// each. As many as there can be live ones, or a check of all of them would cache none.
pub const DECISIONS_MAX: usize = FLOWS_MAX;

/// Largest file of saved orders that is read.
pub const CONTAINMENT_FILE_BYTES_MAX: u64 = 64 << 20;

/// How often a lease is requested. Before one of 10 s ends there is time to wait for a node that
/// does not answer and to try the next.
pub const LEASE_INTERVAL: Duration = Duration::from_secs(3);

/// How often flows are cut whose device's lease has ended. Nothing is forwarded of them meanwhile.
pub const LEASE_SWEEP_INTERVAL: Duration = Duration::from_millis(500);

/// For so long after a reboot the KMS is waited for, before devices without an offline allowance
/// are served on the saved state. A request that fails ends the wait.
pub const SAVED_STATE_DELAY: Duration = Duration::from_secs(3);

/// How often the saved lease is compared with the current one.
pub const LEASE_SAVE_INTERVAL: Duration = Duration::from_secs(30);

/// How far the saved lease may lag while the KMS answers: this part of the shortest offline
/// allowance, up to the limit. A gateway that stops then, and starts without the KMS, loses so much
/// of the allowance.
pub const LEASE_LAG_DIVISOR: u32 = 10;
pub const LEASE_LAG_MAX: Duration = Duration::from_secs(300);

/// The pause between two saves of the containment state: several times the work for each device.
pub const SAVE_PAUSE_PER_DEVICE: Duration = Duration::from_micros(15);
pub const SAVE_PAUSE_MAX: Duration = Duration::from_millis(200);

/// How often a gateway checks which of its devices are not served.
pub const HEALTH_INTERVAL: Duration = Duration::from_secs(1);

/// Acknowledgements on their way at a time.
pub const ACKNOWLEDGEMENTS_MAX: usize = 16;

pub const FLOWS_MAX: usize = 50_000;

/// Flows of one device at a time.
pub const FLOWS_PER_DEVICE_MAX: usize = 4_096;

/// Tunnel connections a core accepts.
pub const TUNNELS_MAX: usize = 100_000;

/// Tunnel handshakes a core works on at a time, per data thread.
pub const HANDSHAKES_MAX: usize = 512;

/// Of them, from one address; its others wait. Behind an edge's are all of its devices: a round
/// trip of 50 ms leaves a data thread as many handshakes as it can work on.
pub const HANDSHAKES_PER_ADDRESS_MAX: usize = 128;

/// Tunnels that are made at a time for one device to one core; its other connections wait. A device
/// that connects a thousand times at once would otherwise keep a thousand handshakes ready on the
/// data threads, here and at the core, between two messages of everybody else.
pub const DIALS_PER_DEVICE_MAX: usize = 64;

/// Spare tunnels that are made to one core at a time. When all devices connect at once, the
/// handshakes that they wait for come first.
pub const SPARE_DIALS_MAX: usize = 8;

/// Time a tunnel handshake may take, connecting included.
pub const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

/// Longest first message of a device's TLS that is read. Real ones have 2 KiB at most.
pub const HELLO_BYTES_MAX: usize = 16 * 1024;

/// A device that has not begun to speak TLS by then speaks in clear, where it may do either. Its
/// first packet may be lost twice meanwhile.
pub const PLAINTEXT_DETECTION_TIMEOUT: Duration = Duration::from_secs(3);

/// Most bytes of a flow that are sealed at once for a local connection in TLS.
pub const SEAL_BYTES_MAX: usize = 64 * 1024;

/// How often certificate files for local connections are checked, while they are used.
pub const TLS_FILES_CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// Time a core may take to connect to a service.
pub const UPSTREAM_CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// How long what a device has sent waits for its server, where the device has closed the connection
/// and a rejection would reach nobody. Interface engines take minutes to restart.
pub const HOLD_TIME: Duration = Duration::from_secs(300);

/// The least time between two tries; it doubles up to [`HOLD_RETRY_MAX`]. Whoever is there again
/// for one flow is tried for all others at once.
pub const HOLD_RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// The longest time between them.
pub const HOLD_RETRY_MAX: Duration = Duration::from_secs(8);

/// How long a refusal waits for a device that is about to write and close.
pub const HOLD_CHECK_TIMEOUT: Duration = Duration::from_millis(250);

/// Most of a flow that is read ahead for a server that is down; the rest waits where it is.
pub const HOLD_BYTES_MAX: usize = 1 << 20;

/// Time an edge may take to connect to a device, or to refuse.
pub const DEVICE_CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// Time an edge waits for the answer to OPEN.
pub const OPEN_TIMEOUT: Duration = Duration::from_secs(20);

/// The least time between two probes of one path.
pub const PROBE_INTERVAL: Duration = Duration::from_secs(5);

/// Probes that an edge makes, and that a core plans for. Each costs both a handshake.
pub const PROBES_PER_SECOND_MAX: u32 = 10;

/// The longest pause between two probes that a core can demand.
pub const PROBE_INTERVAL_MAX: Duration = Duration::from_secs(3_600);

/// A connection attempt that its peer gives up after so long counts as failed.
pub const UNANSWERED_TIME_MIN: Duration = Duration::from_secs(2);

/// Time that such a header may take. A proxy sends it at once.
pub const PROXY_HEADER_TIMEOUT: Duration = Duration::from_secs(5);

/// How long a connection that a proxy makes by itself may send nothing before it is treated as a
/// device's: a health check ends at once.
pub const PROXY_CHECK_TIMEOUT: Duration = Duration::from_millis(200);

/// Connections whose header is awaited at a time: their devices are not known yet.
pub const PROXY_HEADERS_MAX: usize = 4_096;

/// Peers that are being informed of a rejection at a time, by a message of their protocol.
pub const REFUSALS_MAX: usize = 256;

/// Time that may take, with what the device still has to send for it.
pub const REFUSAL_TIMEOUT: Duration = Duration::from_secs(10);

/// Idle tunnels that an edge keeps on offer for flows towards one device's server.
pub const OFFERS_IDLE_MAX: usize = 2;

/// Idle tunnels that it keeps on offer beyond those, after their flows.
pub const OFFERS_SPARE_MAX: usize = 8;

/// Tunnels on offer that a core keeps for one reverse route.
pub const OFFERS_PER_ROUTE_MAX: usize = 64;

/// How long a server's connection waits for a tunnel on offer, and for its edge's answer where
/// there was one early.
pub const OFFER_TIMEOUT: Duration = Duration::from_secs(10);

/// The least time that an edge has for its answer, however long the server waited for a tunnel:
/// longer than connecting to the device may take, so that the edge can say what the matter is.
pub const OFFER_ANSWER_TIMEOUT: Duration = Duration::from_secs(6);

/// How long an edge may leave an OPEN unanswered while another edge of its group offers a tunnel.
/// Longer than two retransmissions. It doubles with each attempt, since the device may be slow.
pub const OFFER_FAILOVER_TIMEOUT: Duration = Duration::from_secs(1);

/// How long an edge is expected to offer another tunnel after one of its own was used.
pub const OFFER_REFILL_TIME: Duration = Duration::from_secs(1);

/// How long a member without a link to the devices leaves an OPEN unanswered.
pub const NO_LINK_ANSWER_DELAY: Duration = Duration::from_millis(1_500);
const _: () = assert!(OFFER_FAILOVER_TIMEOUT.as_millis() < NO_LINK_ANSWER_DELAY.as_millis());

/// How long such a member serves one UDP session towards a device.
pub const NO_LINK_SESSION_TIME: Duration = Duration::from_secs(15);

/// The longest time between an edge's offers to a core that does not accept them or is unreachable;
/// it doubles up to there, from [`OFFER_RETRY_INTERVAL`]. The core may be back at any time, and a
/// server then waits only [`OFFER_TIMEOUT`] for the next offer.
pub const OFFER_RETRY_MAX: Duration = Duration::from_secs(8);

/// How long an edge waits before it offers again what has failed.
pub const OFFER_RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// An offered tunnel whose edge has sent nothing for so long is dead: an edge that gets answers
/// sends a PING every [`PING_INTERVAL`].
pub const OFFER_IDLE_TIMEOUT: Duration = Duration::from_secs(20);

/// First keepalive probe after this idle time; below the 60 s of common firewalls.
pub const KEEPALIVE_IDLE: Duration = Duration::from_secs(30);

/// The least time between keepalive probes.
pub const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(10);

/// Most unanswered probes before a connection is dead. The kernel takes 127.
pub const KEEPALIVE_PROBES_MAX: u64 = 120;

/// How long a device or a server may send nothing before it is considered dead, unless its route
/// has another value: as long as the kernel grants an idle connection by default. A monitor comes
/// back into reach of the radio and continues; one that was switched on again answers the next
/// probe with a reset.
pub const LOCAL_USER_TIMEOUT: Duration = Duration::from_secs(7_200);

/// The same for the flows of declared life support, also with bytes under way; and the least time
/// for their tunnels. A central station must notice the loss of a ventilator within 75 s.
pub const LIFE_SUPPORT_TIMEOUT: Duration = Duration::from_secs(60);

/// How long a peer of life support that is overdue has to answer what may just have been sent.
pub const LAST_ANSWER_TIMEOUT: Duration = Duration::from_secs(2);

/// How long an edge may send nothing before the core takes its tunnel for dead: as long as the
/// kernel retransmits unacknowledged data. Where an acknowledgement is due, it holds only for flows
/// that buffer what they send.
pub const TUNNEL_USER_TIMEOUT: Duration = Duration::from_secs(900);

/// The same for an edge that has nothing on its way: it continues on another tunnel.
pub const TUNNEL_IDLE_TIMEOUT: Duration = Duration::from_secs(60);

/// The least time for a peer whose acknowledgement is due. A core has no more: a device that is
/// reset can connect again, over another one. Above the 120 s that the kernel may leave between two
/// probes of a peer whose reader stalls.
pub const PEER_TIMEOUT_MIN: Duration = Duration::from_secs(150);

/// How long a peer may take nothing of what was received before the other side of its flow was
/// reset. Then the reset overtakes it, as it does directly.
pub const LINGER_STALL_MAX: Duration = Duration::from_secs(2);

/// The same for a core. Its archive may slow a flow for 5 s at a time, in which it reads nothing.
pub const CORE_STALL_MAX: Duration = Duration::from_secs(8);

/// How often a flow that has forwarded bytes checks whether its peers have taken them.
pub const LIVENESS_CHECK_INTERVAL: Duration = Duration::from_secs(30);

/// How long a gateway that is stopped waits for its flows to end by themselves, unless its settings
/// say something else.
pub const DRAIN_TIMEOUT: Duration = Duration::from_secs(5);

/// The longest that they may say.
pub const DRAIN_SECONDS_MAX: u64 = 86_400;

/// How long a reload waits for the certificates of new devices before it continues without them.
pub const RELOAD_CERTIFICATE_TIMEOUT: Duration = Duration::from_secs(5);

/// Time that the data threads have to go over to other settings. One that hangs is the watchdog's.
pub const WORKER_UPDATE_TIMEOUT: Duration = Duration::from_secs(10);

/// A long flow is logged again after this time, then each time it has lasted twice as long, and at
/// least every [`FLOW_RECORD_INTERVAL_MAX`].
pub const FLOW_RECORD_FIRST: Duration = Duration::from_secs(60);

pub const FLOW_RECORD_INTERVAL_MAX: Duration = Duration::from_secs(3_600);

/// How often the registry is searched for flows to be logged again.
pub const FLOW_RECORD_SWEEP: Duration = Duration::from_secs(5);

/// Longest request on the admin socket.
pub const ADMIN_REQUEST_BYTES_MAX: usize = 4_096;

/// Time that one may take to come in.
pub const ADMIN_REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// Connections of the admin socket at a time.
pub const ADMIN_CONNECTIONS_MAX: usize = 64;

/// Time that a former process may take to confirm that an order is enforced. It gets the request
/// again.
pub const PREDECESSOR_TIMEOUT: Duration = Duration::from_secs(1);

/// Time that a new process has to get ready to take over from the one that runs.
pub const TAKE_OVER_TIMEOUT: Duration = Duration::from_secs(60);

/// How long flows may continue in a process whose successor has taken over, unless the command says
/// otherwise.
pub const UPGRADE_DRAIN_TIMEOUT: Duration = Duration::from_secs(3_600);

/// The longest that they may: a former process renews no device's certificate, and these live a day
/// and are renewed at its half.
pub const UPGRADE_DRAIN_MAX: Duration = Duration::from_secs(12 * 3_600);

/// How long a process stays at least once another has taken over: edges may still open flows on
/// tunnels that they consider idle.
pub const HANDOFF_DRAIN_MIN: Duration = Duration::from_secs(1);

/// Orders of the admin socket that wait for the one before them.
pub const ADMIN_COMMANDS_MAX: usize = 16;

/// Time that each of the two processes may take for its message at the switch, when neither accepts
/// connections.
pub const SWITCH_TIMEOUT: Duration = Duration::from_secs(10);

/// How often certificates are checked, to renew them or to apply renewed ones. A clock that is
/// corrected may expire all of them at once, and devices wait then.
pub const CERTIFICATE_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The longest time between tries to renew devices' certificates; it doubles up to there.
pub const CERTIFICATE_RETRY_MAX: Duration = Duration::from_secs(60);

/// Device certificates that are requested at a time.
pub const ENROLMENTS_MAX: usize = 16;

/// Time between tries while the KMS cannot be reached.
pub const KMS_RETRY_INTERVAL: Duration = Duration::from_millis(500);

/// Lines that the log has in that time of each device that is refused, and why.
pub const REFUSAL_LINES_MAX: u32 = 5;

/// How long nothing is accepted after a connection that could not be. One that finds no descriptor
/// is tried again and again, and each time fails at once.
pub const ACCEPT_PAUSE: Duration = Duration::from_millis(10);

/// The same after several in a row: each data thread tries for each of its listeners.
pub const ACCEPT_PAUSE_MAX: Duration = Duration::from_millis(200);

/// Connections waiting to be accepted, per listener.
pub const LISTEN_BACKLOG: i32 = 4_096;

/// The most that UDP over IPv4 permits.
pub const DATAGRAM_BYTES_MAX: usize = 65_507;

/// Of one route, in each direction. So many may also come at once.
pub const DATAGRAMS_PER_SECOND_MAX: u64 = 2_000;

/// The age from which a datagram is dropped, unless `max_delay_ms` names another.
pub const MAX_DELAY_MS_DEFAULT: u32 = 2_000;

/// The drift of two clocks between their records can be most of this.
pub const MAX_DELAY_MS_MIN: u32 = 100;

/// Routes whose rates are remembered. Beyond that, those without a session are forgotten.
pub const UDP_ROUTE_LIMITS_MAX: usize = 2 * FLOWS_MAX;

/// Sessions of one route at its port.
pub const UDP_SESSIONS_MAX: usize = 64;

/// Flows that may be in a loop are traced with the source ports from here on.
pub const TRACE_PORT_MIN: u16 = 0xf000;

/// `answer_ports` of one route. Each has a session.
pub const ANSWER_PORTS_MAX: usize = 16;

/// For how long after a datagram a core's host takes all that the server sends to the same port.
pub const ANSWER_PORT_TIMEOUT: Duration = Duration::from_secs(3_600);

/// New sessions of one route: each forged port would otherwise cost a flow.
pub const UDP_SESSIONS_PER_SECOND_MAX: u64 = 10;
pub const UDP_SESSION_BURST_MAX: u64 = 128;

/// Between the beginnings of two sessions of one source.
pub const UDP_REOPEN_PAUSE_MS: u64 = 1_000;

pub const UDP_IDLE_TIMEOUT_MS: u64 = 60_000;

/// How often a session checks that its server's host name still has its address.
pub const UDP_LOOKUP_INTERVAL: Duration = Duration::from_secs(5);

/// What waits for the tunnel in one session.
pub const UDP_QUEUE_BYTES_MAX: usize = 256 * 1024;

/// The buffers that are requested for each UDP socket. They use memory only while they are filled.
pub const UDP_BUFFER_BYTES: usize = 4 << 20;

/// How often a session checks its timeouts, and reports its clock while datagrams pass.
pub const UDP_TICK: Duration = Duration::from_secs(1);

/// How long the other gateway may send no record after a datagram before the tunnel counts as lost.
pub const UDP_PEER_TIMEOUT: Duration = Duration::from_secs(10);

/// The fastest record of a clock counts for one or two such periods.
pub const UDP_CLOCK_WINDOW_MS: u64 = 30_000;

/// Lines a minute about the sessions of one route that open or end.
pub const UDP_SESSION_LINES_MAX: u32 = 20;

const _: () = assert!(sys::udp::BATCH_BYTES <= PLAIN_BYTES);

/// Connections of the metrics and health port.
pub const OPS_CONNECTIONS_MAX: usize = 32;

const _: () = assert!(FRAME_HEADER_BYTES + DATA_BYTES_MAX == RECORD_PLAINTEXT_BYTES);
const _: () = assert!(CONTROL_BODY_BYTES_MAX <= DATA_BYTES_MAX);
const _: () = assert!(TUNNEL_READ_BYTES > 2 * RECORD_PLAINTEXT_BYTES);
const _: () = assert!(4 * FLOW_PING_INTERVAL.as_secs() < RESUME_HOLD.as_secs());
const _: () = assert!(RESUME_HOLD.as_secs() < RESUME_TIMEOUT.as_secs());
const _: () =
    assert!(RESUME_READ_MAX.as_secs() + 2 * RESUME_TRY_TIMEOUT.as_secs() < RESUME_HOLD.as_secs());
const _: () = assert!(RESUME_TIMEOUT.as_secs() < TUNNEL_USER_TIMEOUT.as_secs());
const _: () = assert!(
    LIFE_SUPPORT_TIMEOUT.as_secs()
        + LAST_ANSWER_TIMEOUT.as_secs()
        + CORE_STALL_MAX.as_secs()
        + LINGER_STALL_MAX.as_secs()
        < 75
);
const _: () = assert!(RESUME_TRY_TIMEOUT.as_secs() < RESUME_TIMEOUT_WITH_ALTERNATIVE.as_secs());
const _: () = assert!((REPLAY_KIB_MAX as usize) * 1024 < MEMORY_MIN_BYTES);
const _: () = assert!(MEMORY_MIN_BYTES <= MEMORY_DEFAULT_BYTES);
const _: () = assert!(UPSTREAM_CONNECT_TIMEOUT.as_secs() < OPEN_TIMEOUT.as_secs());
const _: () = assert!(LINGER_STALL_MAX.as_secs() + 5 < CORE_STALL_MAX.as_secs());
const _: () = assert!(CORE_TIMEOUT.as_secs() < OPEN_TIMEOUT.as_secs());
const _: () = assert!(UNANSWERED_TIME_MIN.as_secs() < CORE_TIMEOUT.as_secs());
const _: () = assert!(DEVICE_CONNECT_TIMEOUT.as_secs() < OFFER_ANSWER_TIMEOUT.as_secs());
const _: () = assert!(OFFER_ANSWER_TIMEOUT.as_secs() < OFFER_TIMEOUT.as_secs());
const _: () = assert!(OFFER_RETRY_MAX.as_secs() < OFFER_TIMEOUT.as_secs());
const _: () = assert!(PING_INTERVAL.as_secs() >= POOL_SWEEP_INTERVAL.as_secs());
const _: () = assert!(DIALS_PER_DEVICE_MAX < HANDSHAKES_PER_ADDRESS_MAX);
const _: () = assert!(HANDSHAKES_PER_ADDRESS_MAX < HANDSHAKES_MAX);
const _: () = assert!(CORE_TIMEOUT.as_secs() < HANDSHAKE_TIMEOUT.as_secs());
const _: () = assert!(CORE_TIMEOUT.as_secs() < PING_TIMEOUT.as_secs());
const _: () = assert!(OFFER_IDLE_TIMEOUT.as_secs() > 2 * PING_INTERVAL.as_secs());
const _: () = assert!(OFFERS_IDLE_MAX + OFFERS_SPARE_MAX < OFFERS_PER_ROUTE_MAX);
const _: () = assert!(FLOW_RECORD_SWEEP.as_secs() < FLOW_RECORD_FIRST.as_secs());
const _: () = assert!(UPGRADE_DRAIN_TIMEOUT.as_secs() <= UPGRADE_DRAIN_MAX.as_secs());
const _: () = assert!(ACKNOWLEDGEMENTS_MAX < ADMIN_CONNECTIONS_MAX);
const _: () = assert!(IDLE_TUNNEL_AGE_MAX.as_secs() < WARM_SPARE_AGE_MAX.as_secs());

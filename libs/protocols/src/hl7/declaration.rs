//! Finds the character set that an MSH declares. Letters in front of MSH-18 can contain the byte of
//! the field separator, so each way to split the segment is tried until one finds its own name.

use crate::charset::{Charset, Scheme};

/// How a message is read.
#[derive(Clone, Copy)]
pub(crate) struct Declaration {
    pub(crate) charset: Charset,
    /// That of the character set, unless MSH-18 is in its place only when split by bytes.
    pub(crate) scheme: Scheme,
}

impl Declaration {
    pub(crate) fn of(msh: &[u8]) -> Self {
        Self::with_field(msh, field(msh, Scheme::Bytes, 18))
    }

    /// As [`of`](Self::of), for a caller that has found MSH-18 by single bytes.
    pub(super) fn with_field(msh: &[u8], by_bytes: &[u8]) -> Self {
        let by = |scheme| {
            let name = if scheme == Scheme::Bytes {
                by_bytes
            } else {
                field(msh, scheme, 18)
            };
            let repetition = msh.get(5).copied().unwrap_or(b'~');
            let charset = Charset::declared(name, repetition);
            Self { charset, scheme }
        };
        if msh.iter().all(|byte| (b' '..=b'~').contains(byte)) {
            return by(Scheme::Bytes);
        }
        let schemes = [Scheme::Pairs, Scheme::ShiftJis, Scheme::Iso2022];
        let found = schemes
            .into_iter()
            .map(by)
            .find(|it| it.charset.scheme() == it.scheme);
        found.unwrap_or_else(|| by(Scheme::Bytes))
    }

    /// Whether a receiver that heeds MSH-18 and one that ignores it find two kinds of message.
    pub(super) fn is_ambiguous(self, msh: &[u8]) -> bool {
        let schemes = [Scheme::Bytes, self.charset.scheme()];
        let others = schemes.into_iter().filter(|it| *it != self.scheme);
        let mut others = others.map(|scheme| field(msh, scheme, 9));
        others.any(|other| other != field(msh, self.scheme, 9) && may_be_kind(other))
    }
}

/// A field of an MSH by its number; the separator itself is the first.
pub(super) fn field(msh: &[u8], scheme: Scheme, number: usize) -> &[u8] {
    let found = scheme.split(msh, msh.get(3).copied()).nth(number - 1);
    found.unwrap_or_default().trim_ascii()
}

/// Whether a lenient receiver can take this for MSH-9. Names such as `LAB` are in the neighbouring
/// fields of valid messages, so a code without an event counts only if it is HL7's or a local one.
fn may_be_kind(field: &[u8]) -> bool {
    let field = field.to_ascii_uppercase();
    let parts = field.split(|byte| !byte.is_ascii_alphanumeric());
    let mut parts = parts.filter(|part| !part.is_empty());
    let Some(code @ [first, _, _]) = parts.next() else {
        return false;
    };
    matches!(parts.next(), Some([b'A'..=b'Z', _, b'0'..=b'9']))
        || *first == b'Z'
        || CODES.split(' ').any(|known| known.as_bytes() == code)
}

/// The codes of messages (table 0076).
const CODES: &str = "\
    ACK ADR ADT ARD BAR BPS BRP BRT BTS CCF CCI CCM CCQ CCR CCU CQU CRM CSU DBC DBU DEL DEO DER \
    DFT DOC DPR DRC DRG DSR EAC EAN EAR EDR EHC EQQ ERP ESR ESU INR INU LSR LSU MCF MDM MFD MFK \
    MFN MFQ MFR NMD NMQ NMR OMB OMD OMG OMI OML OMN OMP OMQ OMS OPL OPR OPU ORA ORB ORD ORF ORG \
    ORI ORL ORM ORN ORP ORR ORS ORU ORX OSM OSQ OSR OSU OUL PEX PGL PIN PMU PPG PPP PPR PPT PPV \
    PRR PTR QBP QCK QCN QRY QSB QSX QVR RAR RAS RCI RCL RDE RDO RDR RDS RDY REF RER RGR RGV ROR \
    RPA RPI RPL RPR RQA RQC RQI RQP RQQ RRA RRD RRE RRG RRI RRO RSP RTB SCN SDN SDR SIU SLN SLR \
    SMD SPQ SQM SQR SRM SRR SSR SSU STC STI SUR TBR TCR TCU UDM VQQ VXQ VXR VXU VXX";

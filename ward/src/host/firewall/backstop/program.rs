//! Compiles conditions on a frame to classic BPF, in the form that `tc … bpf bytecode` reads.

/// A number that a program can read of a frame.
#[derive(Clone, Copy)]
pub(super) enum Field {
    /// At this offset from the Ethernet header. The kernel holds a VLAN tag apart from the frame.
    Frame(u32, Width),
    /// At this offset behind the IPv4 header and its options.
    Ipv4Payload(u32, Width),
    Mark,
    PacketType,
}

#[derive(Clone, Copy)]
pub(super) enum Width {
    Bits32 = 0x00,
    Bits16 = 0x08,
    Bits8 = 0x10,
}

#[derive(Clone, Copy)]
pub(super) enum Comparison {
    Is(u32),
    IsNot(u32),
    AtLeast(u32),
    AtMost(u32),
}

#[derive(Clone, Copy)]
struct Condition {
    field: Field,
    mask: u32,
    comparison: Comparison,
}

/// Matches the frames that meet all its conditions.
///
/// They are tested in order, and a frame passes if a program reads beyond its end. So a field must
/// come after the conditions that show that the frame has it.
#[derive(Clone, Default)]
pub(super) struct Pattern(Vec<Condition>);

/// What becomes of a frame that matches: `TC_ACT_OK` or `TC_ACT_SHOT`.
#[derive(Clone, Copy)]
pub(super) enum Verdict {
    Pass = 0,
    Drop = 2,
}

/// The operation, the jumps if it is true and if it is false, and the operand.
type Instruction = [u32; 4];

impl Pattern {
    pub(super) fn and(&self, field: Field, comparison: Comparison) -> Self {
        self.and_bits(field, u32::MAX, comparison)
    }

    pub(super) fn and_bits(&self, field: Field, mask: u32, comparison: Comparison) -> Self {
        let mut conditions = self.0.clone();
        conditions.push(Condition {
            field,
            mask,
            comparison,
        });
        Self(conditions)
    }

    /// From the end, since a condition that is not met skips all that follows it.
    fn compile(&self, verdict: Verdict) -> Vec<Instruction> {
        let mut rest = vec![statement(RETURN, verdict as u32)];
        for condition in self.0.iter().rev() {
            rest = [condition.compile(rest.len() as u32), rest].concat();
        }
        rest
    }
}

impl Condition {
    fn compile(self, skipped: u32) -> Vec<Instruction> {
        let mut code = match self.field {
            Field::Frame(offset, width) => vec![statement(LOAD | width as u32, offset)],
            Field::Ipv4Payload(offset, width) => vec![
                statement(INDEX_BY_HEADER_LENGTH, ETHERNET_BYTES),
                statement(LOAD_INDEXED | width as u32, ETHERNET_BYTES + offset),
            ],
            Field::Mark => vec![statement(LOAD, ANCILLARY_MARK)],
            Field::PacketType => vec![statement(LOAD, ANCILLARY_PACKET_TYPE)],
        };

        if self.mask != u32::MAX {
            code.push(statement(AND, self.mask));
        }

        code.push(match self.comparison {
            Comparison::Is(value) => [JUMP_EQUAL, 0, skipped, value],
            Comparison::IsNot(value) => [JUMP_EQUAL, skipped, 0, value],
            Comparison::AtLeast(value) => [JUMP_GREATER_OR_EQUAL, 0, skipped, value],
            Comparison::AtMost(value) => [JUMP_GREATER, skipped, 0, value],
        });
        code
    }
}

/// Programs that give the verdict if any pattern matches, and leave other frames to the next one.
pub(super) fn programs(patterns: &[Pattern], verdict: Verdict) -> Vec<String> {
    let program = |patterns: &[Pattern]| {
        let mut code: Vec<_> = patterns.iter().flat_map(|it| it.compile(verdict)).collect();
        code.push(statement(RETURN, NEXT_FILTER));

        let mut text = code.len().to_string();
        for [operation, if_true, if_false, operand] in code {
            text += &format!(",{operation} {if_true} {if_false} {operand}");
        }
        text
    };

    patterns.chunks(PATTERNS_MAX).map(program).collect()
}

fn statement(operation: u32, operand: u32) -> Instruction {
    [operation, 0, 0, operand]
}

pub(super) const ETHERNET_BYTES: u32 = 14;
/// A request of `tc` holds about 2 000 instructions, and no pattern has more than 40.
const PATTERNS_MAX: usize = 40;

// From linux/bpf_common.h, linux/filter.h and linux/pkt_cls.h.
const LOAD: u32 = 0x20;
const LOAD_INDEXED: u32 = 0x40;
const INDEX_BY_HEADER_LENGTH: u32 = 0xb1;
const AND: u32 = 0x54;
const JUMP_EQUAL: u32 = 0x15;
const JUMP_GREATER: u32 = 0x25;
const JUMP_GREATER_OR_EQUAL: u32 = 0x35;
const RETURN: u32 = 0x06;
const ANCILLARY_PACKET_TYPE: u32 = 0xffff_f004;
const ANCILLARY_MARK: u32 = 0xffff_f014;
const NEXT_FILTER: u32 = u32::MAX;

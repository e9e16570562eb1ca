using System.Buffers;
using System.Text;
using CsCheck;
using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.ApiServer.Cbor;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Tests.Cbor;

public sealed class CborTranscodingTests
{
    private const string Secret = """{"kind":"Secret","apiVersion":"v1","metadata":{"name":"aGk="},"data":{"k":"/wA="}}""";

    [Theory]
    [InlineData("d9d9f7 a1 4161 4162", """{"a":"b"}""")]
    [InlineData("bf 6161 9f 01 20 f93e00 f4 f6 ff 5f4162ff 7f61636164ff ff", """{"a":[1,-1,1.5,false,null],"b":"cd"}""")]
    [InlineData("83 d6 42fbff d5 42fbff d7 42fbff", """["+/8=","-_8","fbff"]""")]
    [InlineData("d6 a1 416b 81 41ff", """{"k":["/w=="]}""")]
    [InlineData("82 1b7fffffffffffffff 3b7fffffffffffffff", "[9223372036854775807,-9223372036854775808]")]
    [InlineData("82 c1 01 d820 6161", """["1970-01-01T00:00:01Z","a"]""")]
    public void What_JSON_can_say_is_read(string hex, string json) => Assert.Equal(json, Encoding.UTF8.GetString(CborDecoder.ToJson(Bytes(hex))));

    [Theory]
    [InlineData("a2 4161 01 6161 02", "duplicate map key \"a\"")]
    [InlineData("a1 01 01", "keys must be strings")]
    [InlineData("a0 00", "extraneous")]
    [InlineData("f97e00", "NaN")]
    [InlineData("f97c00", "infinity")]
    [InlineData("f7", "simple values")]
    [InlineData("c2 4101", "bignums")]
    [InlineData("1bffffffffffffffff", "overflows")]
    [InlineData("61ff", "UTF-8")]
    [InlineData("9b00ffffffffffffff", "cbor: ")]
    [InlineData("a1 4161", "cbor: ")]
    public void What_it_cannot_is_refused(string hex, string why) => Assert.Contains(why, Assert.Throws<FormatException>(() => CborDecoder.ToJson(Bytes(hex))).Message, StringComparison.Ordinal);

    [Fact]
    public void Depth_and_size_are_bounded()
    {
        Assert.Equal(2 * JsonDepth.Intake + 1, CborDecoder.ToJson(Enumerable.Repeat((byte)0x81, JsonDepth.Intake).Append((byte)0).ToArray()).Length);
        Assert.Contains("nested", Assert.Throws<FormatException>(() => CborDecoder.ToJson(Enumerable.Repeat((byte)0x81, 100_000).Append((byte)0).ToArray())).Message, StringComparison.Ordinal);
        Assert.Equal("0"u8, CborDecoder.ToJson(Enumerable.Repeat((byte)0xc6, 100_000).Append((byte)0).ToArray()));
        byte[] falsehoods = [0x9f, .. Enumerable.Repeat((byte)0xf4, JsonAnswer.MaxBodyBytes / 5), 0xff];
        Assert.Equal(413, Assert.Throws<ApiStatusException>(() => CborDecoder.ToJson(falsehoods)).Status.Code);
    }

    [Fact]
    public void Damaged_input_is_read_or_refused()
    {
        var sound = Bytes("d9d9f7 bf 6161 9f 01 20 f93e00 f4 f6 c101 d642fbff ff 5f4162ff 7f61636164ff 4163 a1 4161 1b7fffffffffffffff ff");
        Gen.Select(Gen.Int[0, sound.Length - 1], Gen.Byte).Array[1, 3].Sample(
            changes =>
            {
                var damaged = sound.ToArray();
                Array.ForEach(changes, change => damaged[change.Item1] = change.Item2);
                Assert.True(Record.Exception(() => ApiNode.Parse(CborDecoder.ToJson(damaged))) is null or FormatException { Message: ['c', 'b', 'o', 'r', ..] });
            },
            iter: 2000,
            threads: 1);
    }

    [Fact]
    public void Only_the_bytes_of_built_in_kinds_are_tagged()
    {
        Assert.Equal(
            Bytes("d9d9f7 a4 446b696e64 46536563726574 4a61706956657273696f6e 427631 486d65746164617461 a1 446e616d65 4461476b3d 4464617461 a1 416b d642ff00"), Encode(Secret, int.MaxValue));
        Assert.DoesNotContain((byte)0xd6, Encode(Secret.Replace("\"v1\"", "\"ex.com/v1\"", StringComparison.Ordinal), int.MaxValue));
    }

    [Fact]
    public void A_list_may_come_in_any_pieces()
    {
        var list = $$"""{"kind":"SecretList","apiVersion":"v1","metadata":{"n":[12,0.1,-3]},"items":[{{Secret}},{"type":"a\"\né"},{{Secret}}],"last":123}""";
        for (var size = 1; size <= list.Length; size++)
        {
            var cbor = Encode(list, size);
            Assert.Equal(list, Encoding.UTF8.GetString(CborDecoder.ToJson(cbor)));
            Assert.True(size < 40 || cbor.AsSpan().Count(Bytes("d642ff00")) == 2);
        }
    }

    [Theory]
    [InlineData("CBORServingAndStorage", FeatureGates.Cbor)]
    [InlineData("CBORServingAndStorage=true, ShardedListAndWatch=true,CBORServingAndStorage=false", FeatureGates.Shards)]
    [InlineData("CBOR", null)]
    [InlineData("ShardedListAndWatch=yes", null)]
    public void Gates_are_switched_by_their_names(string setting, FeatureGates? expected)
    {
        FeatureGates? on = null;
        Assert.True(Record.Exception(() => on = FeatureGateNames.SwitchedOn([setting])) is null or FormatException);
        Assert.Equal(expected, on);
    }

    /// <summary>The CBOR of JSON that comes in pieces of a size.</summary>
    internal static byte[] Encode(string json, int size = int.MaxValue)
    {
        var (encoder, output, held) = (new CborEncoder(isWatch: false), new ArrayBufferWriter<byte>(), Array.Empty<byte>());
        foreach (var piece in Encoding.UTF8.GetBytes(json).Chunk(size))
        {
            held = [.. held, .. piece];
            held = held[encoder.Take(held, output)..];
        }

        Assert.True(encoder.IsWhole && held.Length == 0);
        return output.WrittenSpan.ToArray();
    }

    private static byte[] Bytes(string hex) => Convert.FromHexString(hex.Replace(" ", "", StringComparison.Ordinal));
}

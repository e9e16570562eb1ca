using System.Buffers.Text;
using System.Globalization;
using System.Text.Json;
using Trireme.Api.Documents;
using Trireme.Storage;

namespace Trireme.ApiServer.Cacher;

/// <summary>
/// Where a limited list goes on: the form is that of Kubernetes, <c>{"v":"meta.k8s.io/v1","rv":N,"start":"KEY\u0000"}</c> in base64url, with its issuer in <c>"by"</c> and <c>"at"</c>.
/// </summary>
/// <param name="Revision">Revision of the first page; null goes on with the newest state, consistently no more.</param>
/// <param name="Start">First key that may follow, relative to the resource's prefix.</param>
/// <param name="MadeAt">When it was given out, in seconds of its issuer's monotonic clock; null when it does not say.</param>
/// <param name="Issuer">A random number that the server which gave it out drew at its start.</param>
internal readonly record struct ContinueToken(Revision? Revision, string Start, long? MadeAt = null, long Issuer = 0)
{
    private const string Version = "meta.k8s.io/v1";

    // Kubernetes' last five to ten minutes, and its conformance suite waits for that.
    private const long LifeSeconds = 8 * 60;

    public static ContinueToken Issue(Revision revision, string start, long server, TimeProvider time) => new(revision, start, SecondsOf(time), server);

    /// <summary>Only the issuer knows a token's age, because wall clocks may differ. Other servers accept it while they have its state.</summary>
    public bool HasExpired(long server, TimeProvider time) => Issuer == server && MadeAt < SecondsOf(time) - LifeSeconds;

    public string Encode()
    {
        var buffer = new System.Buffers.ArrayBufferWriter<byte>();
        using (var writer = new Utf8JsonWriter(buffer))
        {
            writer.WriteStartObject();
            writer.WriteString("v"u8, Version);
            writer.WriteNumber("rv"u8, Revision?.Value ?? -1);
            writer.WriteString("start"u8, Start);
            if (MadeAt is { } madeAt)
            {
                writer.WriteNumber("by"u8, Issuer);
                writer.WriteNumber("at"u8, madeAt);
            }

            writer.WriteEndObject();
        }

        return Base64Url.EncodeToString(buffer.WrittenSpan);
    }

    /// <summary>Reads a token; the message of the error says what is wrong with it.</summary>
    public static bool TryDecode(string text, out ContinueToken token, out string error)
    {
        token = default;
        string? version = null;
        string? start = null;
        var revision = 0L;
        long? madeAt = null;
        var issuer = 0L;
        try
        {
            var reader = new Utf8JsonReader(Base64Url.DecodeFromChars(text.AsSpan().TrimEnd('=')));
            while (reader.Read())
            {
                if (reader.TokenType != JsonTokenType.PropertyName)
                {
                    continue;
                }

                var name = reader.GetString();
                reader.Read();
                switch (name)
                {
                    case "v":
                        version = reader.GetString();
                        break;
                    case "rv":
                        revision = reader.GetInt64();
                        break;
                    case "start":
                        start = reader.GetString();
                        break;
                    case "by":
                        issuer = reader.GetInt64();
                        break;
                    case "at":
                        madeAt = reader.GetInt64();
                        break;
                    default:
                        reader.Skip();
                        break;
                }
            }
        }
        catch (Exception e) when (e is FormatException or JsonException or InvalidOperationException)
        {
            error = "continue key is not valid: " + Fault(text.TrimEnd('='));
            return false;
        }

        error = (version, start) switch
        {
            (not Version, _) => string.Create(CultureInfo.InvariantCulture, $"continue key is not valid: server does not recognize this encoded version \"{version}\""),
            (_, null or "") => "continue key is not valid: encoded start key empty (version meta.k8s.io/v1)",
            _ when revision == 0 => "continue key is not valid: incorrect encoded start resourceVersion (version meta.k8s.io/v1)",
            _ when start.Contains("..", StringComparison.Ordinal) || start.StartsWith('/') => "continue key is not valid: " + start,
            _ => "",
        };
        token = new ContinueToken(revision < 0 ? null : new Revision(revision), start ?? "", madeAt, issuer);
        return error.Length == 0;
    }

    private static long SecondsOf(TimeProvider time) => time.GetTimestamp() / time.TimestampFrequency;

    private static string Fault(string text)
    {
        var wrong = text.TakeWhile(c => char.IsAsciiLetterOrDigit(c) || c is '-' or '_').Count();
        if (wrong < text.Length || text.Length % 4 == 1)
        {
            return $"illegal base64 data at input byte {Math.Min(wrong, text.Length - 1)}";
        }

        return (Base64Url.IsValid(text) ? GoJsonSyntax.Complaint(Base64Url.DecodeFromChars(text)) : null) ?? "unrecognized token format";
    }
}

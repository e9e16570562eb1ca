using System.Globalization;
using System.Text;
using Microsoft.AspNetCore.WebUtilities;

namespace Trireme.Ingress.Http1;

/// <summary>Parses the status line and headers of each response on a connection. It skips interim responses.</summary>
internal sealed class ResponseHead
{
    private List<HeaderField> _previous = [];
    private bool _hasStatus;
    private int _bytes;

    public int Status { get; private set; }

    /// <summary>Null for the usual phrase of the status.</summary>
    public string? Reason { get; private set; }

    public bool IsHttp10 { get; private set; }

    public List<HeaderField> Fields { get; private set; } = [];

    private bool IsInterim => Status is >= 100 and < 200 and not 101;

    /// <summary>Consumes what has arrived, and returns whether the head is complete.</summary>
    /// <exception cref="HttpIOException">The head is malformed or too large.</exception>
    public bool TryRead(ReadBuffer input)
    {
        _bytes += input.Length;
        var isComplete = TryReadLines(input);
        _bytes -= input.Length;
        if (_bytes + (isComplete ? 0 : input.Length) > ReadBuffer.MaxBytes)
        {
            throw new HttpIOException(HttpRequestError.InvalidResponse, "The response headers are too large");
        }

        _bytes = isComplete ? 0 : _bytes;
        return isComplete;
    }

    private bool TryReadLines(ReadBuffer input)
    {
        while (_hasStatus ? input.TryTakeField(out var line) : input.TryTakeLine(out line))
        {
            if (!_hasStatus)
            {
                ReadStatus(line);
            }
            else if (!line.IsEmpty)
            {
                Fields.Add(HeaderField.Parse(line, Fields.Count < _previous.Count ? _previous[Fields.Count] : null));
            }
            else
            {
                _hasStatus = false;
                if (!IsInterim)
                {
                    return true;
                }
            }
        }

        return false;
    }

    private void ReadStatus(ReadOnlySpan<byte> line)
    {
        const byte Space = (byte)' ';
        if (
            !line.StartsWith("HTTP/1."u8)
            || line[7..] is not [>= (byte)'0' and <= (byte)'9' and var minor, Space, _, _, _, .. var rest]
            || rest is not ([] or [Space, ..])
            || line.ContainsAny((byte)'\r', (byte)'\0')
            || !int.TryParse(line[9..12], NumberStyles.None, CultureInfo.InvariantCulture, out var status)
        )
        {
            throw new HttpIOException(HttpRequestError.InvalidResponse, "The status line is invalid");
        }

        var reason = rest.IsEmpty ? rest : rest[1..];
        Reason = Ascii.Equals(reason, ReasonPhrases.GetReasonPhrase(status)) ? null : Encoding.Latin1.GetString(reason);
        (Status, IsHttp10, _hasStatus) = (status, minor == '0', true);
        (Fields, _previous) = (_previous, Fields);
        Fields.Clear();
    }
}

using Microsoft.AspNetCore.Http;

namespace Trireme.ApiServer.Requests;

/// <summary>The Warning headers of an answer (KEP-1693): each once, and all together no more than clients and proxies take.</summary>
internal sealed class Warnings(HttpContext http)
{
    private const int LengthMax = 4096;
    private const int Start = 256;
    private readonly HashSet<string> _sent = [];
    private int _length;

    public void Add(string text)
    {
        var line = _length + text.Length > LengthMax && text.Length > Start ? text[..Start] : text;
        if (_length < LengthMax && _sent.Add(text))
        {
            _length += line.Length;
            var quoted = string.Concat(line.Select(c => char.IsControl(c) ? " " : c is '\\' or '"' ? $"\\{c}" : $"{c}"));
            http.Response.Headers.Append("Warning", $"299 - \"{quoted}\"");
        }
    }
}

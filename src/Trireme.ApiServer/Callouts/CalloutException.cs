using Trireme.Primitives;

namespace Trireme.ApiServer.Callouts;

/// <summary>A webhook of the server itself gave no answer, or none that makes sense.</summary>
internal sealed class CalloutException(string message, Exception? inner = null) : ExpectedException(message, inner)
{
    /// <summary>It has answered that it will not: asking the same again is of no use.</summary>
    public bool IsFinal { get; init; }
}

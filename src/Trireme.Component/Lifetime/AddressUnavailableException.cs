using Trireme.Primitives;

namespace Trireme.Component.Lifetime;

/// <summary>An address cannot be listened on: another process does, or it is not this machine's.</summary>
public sealed class AddressUnavailableException(string message, Exception inner) : ExpectedException(message, inner);

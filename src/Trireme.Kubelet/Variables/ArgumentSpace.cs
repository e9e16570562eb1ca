namespace Trireme.Kubelet.Variables;

/// <summary>
/// Counts what one program is given. A few short words that name a long variable, or many variables that name one ConfigMap, would else fill the kubelet's own memory.
/// </summary>
internal sealed class ArgumentSpace
{
    /// <summary>No kernel takes more arguments and variables than this together (execve(2)).</summary>
    public const int MaxLength = 6 * 1024 * 1024;

    private long _left = MaxLength;

    /// <summary>Counts a text, with the byte that ends it, and returns it.</summary>
    /// <exception cref="ContainerConfigException">There is no room for it.</exception>
    public string Take(string text)
    {
        _left -= text.Length + 1;
        return _left >= 0 ? text : throw new ContainerConfigException($"arguments and environment are longer than {MaxLength} characters together");
    }
}

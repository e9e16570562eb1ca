namespace Trireme.Kubelet.Volumes;

/// <summary>A volume cannot be set up now; it is tried again.</summary>
internal sealed class VolumeException(string message, Exception? inner = null) : Exception(message, inner);
